package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/core/startup"
	"github.com/kalda/kalda/internal/disk/vfs"
)

const (
	// acceptedFile lists the keys of the accepted losses, one per line. It is in the metadata directory.
	acceptedFile = ".kalda_accepted_loss"
	// maxListed bounds the findings in an error message or in the log of one start.
	maxListed = 10
)

func (in *Inspection) report(s startup.Severity, path, problem, remedy string) {
	in.Findings = append(in.Findings, in.accepted.NewFinding(s, path, problem, remedy))
}

// blockingError returns an error that lists the findings that prevent the start, or nil.
func (in *Inspection) blockingError() error {
	if !slices.ContainsFunc(in.Findings, startup.Finding.StopsNode) {
		return nil
	}
	return in.refusal()
}

// refusal returns an error that lists all findings which need an operator.
func (in *Inspection) refusal() error {
	var reasons []string
	for _, f := range in.Findings {
		if f.Severity != startup.Warning {
			reasons = append(reasons, f.Key()+". "+f.Remedy)
		}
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

// AcceptLosses lets the next start pass over the losses that this inspection has found, but no others. It
// changes no data.
func (in *Inspection) AcceptLosses() error {
	for i := range in.Findings {
		if f := &in.Findings[i]; f.Severity == startup.Loss || f.Acceptable {
			f.Accepted = true
		}
	}
	return errors.Join(in.acceptRollback(), in.saveAccepted())
}

// saveAccepted writes the accepted findings to acceptedFile. That drops the losses that no longer apply, so
// they must be accepted anew if they happen again.
func (in *Inspection) saveAccepted() error {
	var lines []string
	for _, f := range in.Findings {
		if f.Accepted {
			lines = append(lines, f.Key()+"\n")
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
