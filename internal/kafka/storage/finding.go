package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// Severity says what a finding means for the start.
type Severity int8

// The severities.
const (
	Warning  Severity = iota // The node logs it and starts.
	Loss                     // The node starts only after the operator has accepted the loss.
	Conflict                 // The node does not start until the folders are corrected.
)

// Finding describes data that is missing or in the wrong place.
type Finding struct {
	Severity Severity
	Path     string
	Problem  string
	Remedy   string
	accepted bool // a Loss that the operator turned into a Warning
}

// key identifies a finding in acceptedFile. Changing the Problem text of a Loss therefore voids the
// acceptances that are stored on disk.
func (f *Finding) key() string { return f.Path + ": " + f.Problem }

const (
	// acceptedFile lists the keys of the accepted losses, one per line. It is in the metadata directory.
	acceptedFile = ".kalda_accepted_loss"
	// maxListed bounds the findings in an error message or in the log of one start.
	maxListed = 10

	acceptedRemedy = "The loss was accepted with `kalda doctor --accept-loss`."
)

func (in *Inspection) report(s Severity, path, problem, remedy string) {
	f := Finding{Severity: s, Path: path, Problem: problem, Remedy: remedy}
	switch {
	case s != Loss:
	case in.accepted[f.key()]:
		f.Severity, f.accepted, f.Remedy = Warning, true, acceptedRemedy
	default:
		f.Remedy += " To start without this data, run `kalda doctor --accept-loss` on the configuration file."
	}
	in.Findings = append(in.Findings, f)
}

// blockingError returns an error that lists the findings that prevent the start, or nil.
func (in *Inspection) blockingError() error {
	var reasons []string
	for _, f := range in.Findings {
		if f.Severity != Warning {
			reasons = append(reasons, f.key()+". "+f.Remedy)
		}
	}
	if len(reasons) == 0 {
		return nil
	}
	if more := len(reasons) - maxListed; more > 0 {
		reasons = append(reasons[:maxListed], fmt.Sprintf("`kalda doctor` lists %d more.", more))
	}
	return refuse("The data directories are inconsistent; nothing was changed. %s", strings.Join(reasons, " | "))
}

func (in *Inspection) acceptedPath() string {
	if in.failed[in.node.metadataDir()] != nil { // Only ZooKeeper mode can start without it.
		return filepath.Join(in.dirs[0].Path, acceptedFile)
	}
	return filepath.Join(in.node.metadataDir(), acceptedFile)
}

func (in *Inspection) loadAccepted() error {
	b, err := vfs.ReadFile(in.fs, in.acceptedPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	in.accepted = map[string]bool{}
	for line := range strings.Lines(string(b)) {
		in.accepted[strings.TrimSuffix(line, "\n")] = true
	}
	return err
}

// AcceptLosses lets the node start despite the losses that this inspection has found, but no others. It
// changes no data.
func (in *Inspection) AcceptLosses() error {
	return errors.Join(in.acceptRollback(), in.saveAccepted())
}

// saveAccepted writes the current losses to acceptedFile. That drops the accepted losses that no longer
// apply, so they stop the start if they happen again.
func (in *Inspection) saveAccepted() error {
	var lines []string
	for _, f := range in.Findings {
		if f.Severity == Loss || f.accepted {
			lines = append(lines, f.key()+"\n")
		}
	}
	slices.Sort(lines)
	switch {
	case len(lines) > 0:
		if err := MakeDirectory(in.fs, filepath.Dir(in.acceptedPath())); err != nil {
			return err
		}
		return vfs.WriteFile(in.fs, in.acceptedPath(), []byte(strings.Join(lines, "")))
	case in.accepted != nil:
		return in.fs.Remove(in.acceptedPath())
	}
	return nil
}
