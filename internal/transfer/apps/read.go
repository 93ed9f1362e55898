package apps

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/appstate"
	"github.com/kalda/kalda/internal/format/printable"
	"github.com/kalda/kalda/internal/transfer/source"
)

const (
	requestTimeout = 15 * time.Second
	// maxEntries bounds the groups or settings in one request.
	maxEntries = 250
)

// Read returns a cluster's quotas and groups' settings, and names what no copy gets. Hosted services refuse
// these requests in many ways, so a failure is only a note. The previous state then stands in for that part.
func Read(ctx context.Context, client *kgo.Client, previous appstate.State, withACLs bool) appstate.State {
	var s appstate.State
	for _, kind := range settingKinds {
		known := kind.selectFrom(previous.Settings)
		settings, err := kind.read(ctx, client, known)
		if err != nil && !isAbsent(err) {
			s.Notes = append(s.Notes, unreadable(kind.name, kind.right, err))
			settings = withFallback(settings, known)
		}
		s.Settings = append(s.Settings, settings...)
	}
	for _, l := range listings {
		if l.isACLs && !withACLs {
			continue
		}
		notes, err := l.read(ctx, client)
		if err != nil && !isAbsent(err) {
			notes = append(l.selectFrom(previous.Notes), unreadable(l.name, l.right, err))
		}
		s.Notes = append(s.Notes, notes...)
	}
	return s
}

// withFallback adds the earlier settings that were not read again.
func withFallback(read, earlier []appstate.Setting) []appstate.Setting {
	found := map[string]bool{}
	for _, s := range read {
		found[s.Name()] = true
	}
	return append(read, slices.DeleteFunc(earlier, func(s appstate.Setting) bool { return found[s.Name()] })...)
}

func unreadable(name, right string, err error) appstate.Note {
	if isDenied(err) {
		return appstate.Note{What: "what the source's user cannot see without " + right, Name: name}
	}
	return appstate.Note{What: fmt.Sprintf("what the source did not tell (%s)", brief(err)), Name: name}
}

// brief returns an error's text without the explanation that the client adds to a broker's code.
func brief(err error) string {
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		return code.Message
	}
	return printable.Line(err.Error())
}

func isAny(err error, codes ...error) bool {
	return slices.ContainsFunc(codes, func(code error) bool { return errors.Is(err, code) })
}

func isDenied(err error) bool {
	return isAny(err,
		kerr.ClusterAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.TopicAuthorizationFailed)
}

// isAbsent reports whether a request has failed because the cluster or its listener lacks the feature.
func isAbsent(err error) bool {
	return source.IsUnsupported(err) ||
		isAny(err, kerr.SecurityDisabled, kerr.DelegationTokenAuthDisabled, kerr.DelegationTokenRequestNotAllowed)
}

// isRefusal reports whether trying again does not help.
func isRefusal(err error) bool {
	return isDenied(err) || isAbsent(err) ||
		isAny(err, kerr.InvalidConfig, kerr.InvalidRequest, kerr.PolicyViolation)
}

// call sends one request, with a deadline.
func call[R kmsg.Response](ctx context.Context, client *kgo.Client, req kmsg.Request) (none R, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	resp, err := client.Request(ctx, req)
	if err != nil {
		return none, err
	}
	return resp.(R), nil
}
