package storagetool

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/setup"
	"github.com/kalda/kalda/internal/disk/sidefile"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/kafka/storage"
	"github.com/kalda/kalda/internal/security/secretfile"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/doctor"
	"github.com/kalda/kalda/internal/tool/opt"
)

// FoundingFile holds a setup.Founding. `kalda init` puts it beside the server.properties of the first voters.
const FoundingFile = "founding.json"

var errVotersAreChosen = errors.New("kalda init has chosen this cluster's voters: " +
	"leave out --standalone and --initial-controllers")

// isPrepared reports whether `kalda init` has provided the value of a required option.
func isPrepared(o *opt.Options, option string) bool {
	return option == "cluster-id" && storage.IsPrepared(o.ValueOr("config", ""))
}

// formatPrepared formats a node whose configuration file comes from `kalda init`.
func formatPrepared(file string, o *storage.Options, out io.Writer) error {
	if o.Standalone {
		return errVotersAreChosen
	}
	confirmed := o.InitialControllers
	o.InitialControllers = ""
	folder := filepath.Dir(file)
	id, err := secretfile.ReadText(filepath.Join(folder, storage.ClusterIDFile))
	if err != nil {
		return err
	}
	o.ClusterID = strings.TrimSpace(id)
	if _, err := cli.ParseUUID(o.ClusterID); err != nil {
		return fmt.Errorf("%s: %w", filepath.Join(folder, storage.ClusterIDFile), err)
	}
	formatted, err := sidefile.HasProperties(vfs.OS(), o.MetadataDir)
	if err != nil {
		return err
	}
	if formatted || !o.Controller {
		o.NoInitialControllers = true
		return storage.Format(vfs.OS(), o, out)
	}
	if !o.NoInitialControllers {
		if err := chooseQuorum(file, confirmed, o); err != nil {
			return err
		}
	}
	if !o.NoInitialControllers {
		return formatFounder(folder, o, out)
	}
	if err := storage.Format(vfs.OS(), o, out); err != nil {
		return err
	}
	_ = os.Remove(filepath.Join(folder, FoundingFile)) // A node that joins may have a read-only folder.
	fmt.Fprintln(out, "This node will join the existing quorum, which needs a majority of its voters running. "+
		"To start again from nothing, make a new cluster with kalda init.")
	return nil
}

// chooseQuorum sets the options that make a controller found the quorum, or join it. confirmed is the
// value of --initial-controllers, with which an operator says that the cluster has never run.
func chooseQuorum(file, confirmed string, o *storage.Options) error {
	founding, err := readFounding(filepath.Join(filepath.Dir(file), FoundingFile))
	if err != nil {
		return err
	}
	if confirmed != "" && (founding == nil || confirmed != founding.VoterList()) {
		return errVotersAreChosen
	}
	_, err = os.Stat(foundedPath(filepath.Dir(file), o))
	facts := setup.FormatFacts{
		Founding: founding, SoleVoter: o.SoleVoter, IsConfirmed: confirmed != "",
		HasFounded: err == nil, HasData: holdsPartitions(o.LogDirs),
	}
	if !facts.MustJoin() {
		facts.HasElected, err = doctor.HasElected(context.Background(), &doctor.Options{File: file}, o.ClusterID)
		if err != nil {
			return err
		}
	}
	founds, err := facts.ShouldFound(time.Now())
	if !founds {
		o.NoInitialControllers = true
		return err
	}
	o.InitialControllers = founding.VoterList()
	o.Scram = append(facts.Founding.Users, o.Scram...)
	o.ACLs = []record.AccessControlEntry{
		monitorACL(acl.Cluster, acl.ClusterName),
		monitorACL(acl.Topic, acl.Wildcard),
		monitorACL(acl.Group, acl.Wildcard),
	}
	return nil
}

// readFounding returns nil if there is no such file.
func readFounding(path string) (founding *setup.Founding, err error) {
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	text, err := secretfile.ReadText(path)
	if err == nil {
		err = json.Unmarshal([]byte(text), &founding)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return founding, nil
}

func holdsPartitions(dirs []string) bool {
	for _, dir := range dirs {
		if segments, _ := fs.Glob(os.DirFS(dir), "*-*/*.log"); len(segments) > 0 {
			return true
		}
	}
	return false
}

func monitorACL(resource acl.ResourceType, name string) record.AccessControlEntry {
	return record.AccessControlEntry{
		ID: storage.NewID(), ResourceType: int8(resource), ResourceName: name, PatternType: int8(acl.Literal),
		Principal: "User:" + setup.MonitorUser, Host: acl.Wildcard,
		Operation: int8(acl.Describe), PermissionType: int8(acl.Allow),
	}
}

// foundedPath returns the empty file that a founder's format leaves in its folder. It outlives the data disks
// and another copy of the folder. Its name has the cluster's id, so it does not hinder a new cluster.
func foundedPath(folder string, o *storage.Options) string {
	return filepath.Join(folder, "founded-"+o.ClusterID)
}

// formatFounder marks the folder first, so that no crash leaves a formatted founder without the mark.
func formatFounder(folder string, o *storage.Options, out io.Writer) error {
	mark := foundedPath(folder, o)
	if err := os.WriteFile(mark, nil, 0o600); err != nil {
		return fmt.Errorf("a voter's first format needs to write to the folder of its settings: %w", err)
	}
	err := vfs.OS().SyncDir(folder)
	if err == nil {
		err = storage.Format(vfs.OS(), o, out)
	}
	if err != nil {
		return errors.Join(err, os.Remove(mark))
	}
	return os.Remove(filepath.Join(folder, FoundingFile))
}
