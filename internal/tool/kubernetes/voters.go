package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/textfile"
	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/version"
)

// The chart's quorum begins with static voters, because its pods cannot agree on directory ids beforehand.
// With --dynamic-voters it becomes dynamic once all voters run. From then on a pod with a new volume has no
// vote until it has caught up, and has taken the place of its former self.

const (
	votersKey = "controller.quorum.voters"
	// voterCountFile is in a voter's log directory, and holds the number of voters with which it was ready.
	voterCountFile = "voter-count"
)

// voter is a pod with the controller role.
type voter struct {
	*invocation
	addrs   []string // of all voters
	isFirst bool
}

// asVoter returns nil for a plain broker.
func (in *invocation) asVoter() *voter {
	if in.settings["process.roles"] == "broker" {
		return nil
	}
	v := &voter{invocation: in, isFirst: strings.HasPrefix(in.settings[votersKey], in.settings["node.id"]+"@")}
	for _, entry := range textfile.SplitList(in.settings[votersKey]) {
		_, addr, _ := strings.Cut(entry, "@")
		v.addrs = append(v.addrs, addr)
	}
	return v
}

func (v *voter) countFile() string { return filepath.Join(v.settings["log.dirs"], voterCountFile) }

// prepare keeps empty voters from electing each other, which would replace the metadata with none. It refuses
// a reinstall with another number of voters, and takes the static list from a pod that has to join.
func (v *voter) prepare(ctx context.Context) error {
	data, err := os.ReadFile(v.countFile())
	if errors.Is(err, fs.ErrNotExist) { // It has never been ready on this volume.
		if v.options.Has("probe-listener") && v.isQuorumDynamic(ctx) {
			fmt.Fprintln(v.env.Out, "This voter joins the dynamic quorum, which needs a majority of its voters running.")
			delete(v.settings, votersKey)
			v.settings["controller.quorum.bootstrap.servers"] = strings.Join(v.addrs, ",")
		}
		return nil
	}
	if count := strings.TrimSpace(string(data)); err == nil && count != strconv.Itoa(len(v.addrs)) {
		return fmt.Errorf("%s says that this volume was used with controllers.count=%s: reinstall with that value",
			v.countFile(), count)
	}
	return err
}

// whenReady records the number of voters. The first voter, which an upgrade replaces last, then makes the
// quorum dynamic. The leader refuses that until all voters have reported to it.
func (v *voter) whenReady(ctx context.Context) {
	if _, err := readOrRecord(v.countFile(), len(v.addrs)); err != nil {
		v.warn("the number of voters was not recorded: " + err.Error())
	}
	if v.isFirst && (v.options.Has("dynamic-voters") || v.options.Has("dynamic-voters-if-new")) {
		_ = await(ctx, v.env.Out, v.makeQuorumDynamic) // It fails only when the pod stops.
	}
}

func (v *voter) isQuorumDynamic(ctx context.Context) bool {
	isDynamic := func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
		return f.Name == meta.FeatureKRaft && f.MaxVersionLevel > 0
	}
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "kalda", version.Number
	err := v.tryVoters(ctx, req, func(resp kmsg.Response) error {
		if !slices.ContainsFunc(resp.(*kmsg.ApiVersionsResponse).FinalizedFeatures, isDynamic) {
			return errors.New("its quorum is static")
		}
		return nil
	})
	return err == nil
}

func (v *voter) makeQuorumDynamic(ctx context.Context) error {
	if v.isQuorumDynamic(ctx) {
		return nil
	}
	if !v.options.Has("dynamic-voters") {
		isNew, err := v.isNewInstallation(ctx)
		if err != nil {
			return fmt.Errorf("the voters stay static until the API server answers, or controllers.dynamic is true: %w", err)
		}
		if !isNew {
			fmt.Fprintln(v.env.Out, "The voters stay static. To change that permanently, set controllers.dynamic=true.")
			return nil
		}
	}
	const upgradeOnly = 1
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{
		{Feature: meta.FeatureKRaft, MaxVersionLevel: 1, UpgradeType: upgradeOnly},
	}
	err := v.tryVoters(ctx, req, func(resp kmsg.Response) error {
		if r := resp.(*kmsg.UpdateFeaturesResponse); r.ErrorCode != 0 {
			return fmt.Errorf("%w %s", kerr.FromWire(r.ErrorCode), *cmp.Or(r.ErrorMessage, new("")))
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("the voters are still static:\n%w", err)
	}
	return nil
}

// isNewInstallation reports whether the StatefulSet has no earlier version to roll back to. An older chart
// cannot replace the volume of a dynamic voter. A template cannot decide this, because Argo CD renders every
// upgrade as an installation.
func (v *voter) isNewInstallation(ctx context.Context) (bool, error) {
	set, setErr := v.statefulSet()
	api, apiErr := connectAPI(v.env.Getenv)
	if err := cmp.Or(setErr, apiErr); err != nil {
		return false, err
	}
	live, err := api.get(ctx, set.path())
	if err != nil {
		return false, err
	}
	return live.Metadata.Generation == 1, nil
}

// tryVoters sends a request to one voter after the other, until an answer passes the check.
func (v *voter) tryVoters(ctx context.Context, req kmsg.Request, check func(kmsg.Response) error) error {
	security, err := kclient.LoadSecurity(v.env, clientSettings(v.settings))
	if err != nil {
		return err
	}
	var failures []error
	for _, addr := range v.addrs {
		client := peer.New(peer.Config{Addr: peer.FixedAddr(addr), Network: security, ClientID: "kalda-pod"})
		callCtx, cancel := context.WithTimeout(ctx, healthTimeout)
		resp, err := client.Call(callCtx, req)
		cancel()
		client.Close()
		if err == nil {
			err = check(resp)
		}
		if err == nil {
			return nil
		}
		failures = append(failures, fmt.Errorf("%s: %w", addr, err))
	}
	return errors.Join(failures...)
}
