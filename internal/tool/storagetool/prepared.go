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

// The files that `kalda init` puts beside a server.properties, in place of the arguments of a format.
const (
	ClusterIDFile = "cluster-id"
	FoundingFile  = "founding.json" // a setup.Founding
)

// isPrepared reports whether `kalda init` has provided the value of a required option.
func isPrepared(o *opt.Options, option string) bool {
	if option != "cluster-id" || !o.Has("config") {
		return false
	}
	_, err := os.Stat(filepath.Join(filepath.Dir(o.ValueOr("config", "")), ClusterIDFile))
	return !errors.Is(err, fs.ErrNotExist)
}

// formatPrepared formats a node whose configuration file comes from `kalda init`.
func formatPrepared(file string, o *storage.Options, out io.Writer) error {
	if o.Standalone || o.InitialControllers != "" {
		return errors.New("kalda init has chosen this cluster's voters: " +
			"leave out --standalone and --initial-controllers")
	}
	folder := filepath.Dir(file)
	id, err := secretfile.ReadText(filepath.Join(folder, ClusterIDFile))
	if err != nil {
		return err
	}
	o.ClusterID = strings.TrimSpace(id)
	if _, err := cli.ParseUUID(o.ClusterID); err != nil {
		return fmt.Errorf("%s: %w", filepath.Join(folder, ClusterIDFile), err)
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
		if err := chooseQuorum(file, o); err != nil {
			return err
		}
	}
	if err := formatAndDeleteFounding(folder, o, out); err != nil {
		return err
	}
	if o.NoInitialControllers {
		fmt.Fprintln(out, "This node will join the existing quorum, which needs a majority of its voters running.")
	}
	return nil
}

// chooseQuorum sets the options that make a controller found the quorum, or join it.
func chooseQuorum(file string, o *storage.Options) error {
	founding, err := readFounding(filepath.Join(filepath.Dir(file), FoundingFile))
	if err != nil {
		return err
	}
	facts := setup.FormatFacts{Founding: founding, SoleVoter: o.SoleVoter, HasData: holdsPartitions(o.LogDirs)}
	if founding != nil {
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
	o.InitialControllers = strings.Join(facts.Founding.Voters, ",")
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

// formatAndDeleteFounding first renames the founding file, so that no crash leaves both that file and a
// formatted founder. A format that fails puts the file back.
func formatAndDeleteFounding(folder string, o *storage.Options, out io.Writer) error {
	path := filepath.Join(folder, FoundingFile)
	used := path + ".used"
	if err := os.Rename(path, used); err != nil {
		if o.NoInitialControllers {
			return storage.Format(vfs.OS(), o, out)
		}
		return fmt.Errorf("the first format deletes %s, so it needs to write to that folder: %w", path, err)
	}
	err := vfs.OS().SyncDir(folder)
	if err == nil {
		err = storage.Format(vfs.OS(), o, out)
	}
	if err != nil {
		return errors.Join(err, os.Rename(used, path))
	}
	return os.Remove(used)
}
