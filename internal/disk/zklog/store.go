package zklog

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/jute"
)

// Options say where and how a server keeps its data. The zero values but for the directory are ZooKeeper's
// defaults.
type Options struct {
	FS      vfs.FS // nil: the operating system's
	DataDir string // holds version-2/snapshot.*
	LogDir  string // holds version-2/log.*; empty: DataDir

	PreAlloc     int64  // what a log file grows by ahead of need; 0: 64 MiB, negative: not at all
	NoSync       bool   // forceSync=no
	NoAutoCreate bool   // refuse directories that aren't there (zookeeper.datadir.autocreate=false)
	TrustEmpty   bool   // logs without any snapshot are whole (zookeeper.snapshot.trust.empty)
	Compression  string // of snapshots: "", gz or snappy
	Member       bool   // of an ensemble, whose servers compare their zxids

	Live bool // for Inspect: a server is writing, so the newest log may end anywhere
}

const defaultPreAlloc = 64 << 20

// lockName is the file that keeps a second process off a directory. Apache's servers take no notice of it.
const lockName = ".lock"

// Store is an open data directory.
type Store struct {
	fs        vfs.FS
	opts      Options
	snapDir   string
	logDir    string
	locks     []io.Closer
	log       appender
	snapshots sync.Mutex // one is written, or a purge runs, at a time

	verifiedFrom atomic.Int64 // from this zxid on, the logs are known to be one history without gaps
	manifestMu   sync.Mutex
	manifest     manifest
}

// Open takes hold of a data directory, making it unless told otherwise. Recover has to come next.
func Open(o Options) (*Store, error) {
	s, err := newStore(o)
	if err != nil {
		return nil, err
	}
	if err := s.prepare(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func newStore(o Options) (*Store, error) {
	s := &Store{fs: o.FS, opts: o}
	if s.fs == nil {
		s.fs = vfs.OS()
	}
	if o.DataDir == "" {
		return nil, errors.New("dataDir is not set")
	}
	if o.LogDir == "" {
		s.opts.LogDir = o.DataDir
	}
	if o.PreAlloc == 0 {
		s.opts.PreAlloc = defaultPreAlloc
	}
	if o.Compression != "" && o.Compression != "gz" && o.Compression != "snappy" {
		return nil, fmt.Errorf("unknown compression of snapshots %q: gz and snappy are known", o.Compression)
	}
	s.snapDir = filepath.Join(o.DataDir, versionDir)
	s.logDir = filepath.Join(s.opts.LogDir, versionDir)
	s.log.store = s
	if s.sameDir(o.DataDir, s.opts.LogDir) || s.sameDir(s.snapDir, s.logDir) {
		s.logDir = s.snapDir
	}
	return s, nil
}

// prepare makes, checks and locks the directories.
func (s *Store) prepare() error {
	if err := s.checkLayout(); err != nil {
		return err
	}
	// A missing directory may be a volume that is not mounted. Creating it must not hide that.
	if slices.ContainsFunc(s.dirs(), s.isMissing) {
		if _, err := s.inspect(discard{}); err != nil {
			return err
		}
	}
	for _, dir := range s.dirs() {
		if err := s.makeDir(dir); err != nil {
			return err
		}
		lock, err := s.fs.Lock(filepath.Join(dir, lockName))
		if err != nil {
			return fmt.Errorf("data directory %s: %w", dir, err)
		}
		s.locks = append(s.locks, lock)
	}
	return nil
}

func (s *Store) isMissing(dir string) bool {
	_, err := s.fs.Stat(dir)
	return errors.Is(err, fs.ErrNotExist)
}

// sameDir reports whether two paths lead to one directory.
func (s *Store) sameDir(a, b string) bool {
	infoA, errA := s.fs.Stat(a)
	infoB, errB := s.fs.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

func (s *Store) dirs() []string {
	if s.snapDir == s.logDir {
		return []string{s.snapDir}
	}
	return []string{s.snapDir, s.logDir}
}

func (s *Store) makeDir(dir string) error {
	if _, err := s.fs.Stat(dir); err == nil || !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	// What holds a new directory has to be synced, up to what was there already.
	holders := []string{dir}
	for d := filepath.Dir(dir); ; d = filepath.Dir(d) {
		holders = append(holders, d)
		if _, err := s.fs.Stat(d); err == nil || d == "." || d == filepath.Dir(d) {
			break
		}
	}
	if err := s.fs.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for _, d := range holders {
		if err := s.fs.SyncDir(d); err != nil {
			return err
		}
	}
	return nil
}

// Close syncs what was appended and lets go of the directory.
func (s *Store) Close() error {
	err := s.log.close()
	for _, l := range s.locks {
		err = errors.Join(err, l.Close())
	}
	s.locks = nil
	return err
}

// Sizes are the bytes of the snapshots and of the logs, as the four-letter word dirs tells them.
func (s *Store) Sizes() (snapshots, logs int64, err error) {
	for _, f := range []struct {
		dir string
		sum *int64
	}{{s.snapDir, &snapshots}, {s.logDir, &logs}} {
		entries, err := s.fs.ReadDir(f.dir)
		if err != nil {
			return 0, 0, err
		}
		for _, e := range entries {
			if info, err := e.Info(); err == nil && !e.IsDir() {
				*f.sum += info.Size()
			}
		}
	}
	return snapshots, logs, nil
}

// SnapDir and LogDir are the version-2 directories.
func (s *Store) SnapDir() string { return s.snapDir }

// LogDir is where the logs are.
func (s *Store) LogDir() string { return s.logDir }

// LastLogged is the zxid of the newest transaction in the logs, 0 when they hold none. It is known after
// Recover.
func (s *Store) LastLogged() jute.Zxid { return jute.Zxid(s.log.last.Load()) }
