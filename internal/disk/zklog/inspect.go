package zklog

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/jute"
)

// Inspect runs the checks of Open and Recover without locking, creating or changing anything.
func Inspect(o Options) (*Recovery, error) {
	s, err := newStore(o)
	if err != nil {
		return nil, err
	}
	if err := s.checkLayout(); err != nil {
		return nil, err
	}
	found, err := s.inspect(discard{})
	if err != nil {
		return nil, err
	}
	return &found.Recovery, nil
}

// discard is a Restorer that keeps nothing.
type discard struct{}

func (discard) Begin() SnapshotVisitor            { return discard{} }
func (discard) Loaded(*SnapshotInfo) error        { return nil }
func (discard) Txn(Entry) error                   { return nil }
func (discard) Session(jute.SessionID, int32)     {}
func (discard) ACL(int64, []jute.ACL)             {}
func (discard) Node(string, *jute.DataNode) error { return nil }

// checkLayout refuses files in the wrong directory, which a start would not see.
func (s *Store) checkLayout() error {
	for _, kind := range []struct{ prefix, key, home, other string }{
		{snapPrefix, "dataDir", s.snapDir, s.logDir},
		{logPrefix, "dataLogDir", s.logDir, s.snapDir},
	} {
		if link := s.brokenLink(kind.home); link != "" {
			return fmt.Errorf("%s: %s is a broken link: mount or restore its target", kind.key, link)
		}
		if s.opts.NoAutoCreate && s.isMissing(kind.home) {
			return fmt.Errorf("missing data directory %s, and datadir.autocreate is false: create it",
				strings.Join(slices.DeleteFunc(s.dirs(), func(d string) bool { return !s.isMissing(d) }), " and "))
		}
		files, err := list(s.fs, kind.home, kind.prefix)
		if err != nil {
			return err
		}
		var wrong []string
		if kind.other != kind.home {
			wrong = append(wrong, kind.other)
		}
		if len(files) == 0 { // They may have been copied one level too high or too low.
			wrong = append(wrong, filepath.Dir(kind.home), filepath.Join(kind.home, versionDir))
		}
		for _, dir := range wrong {
			if files, err = list(s.fs, dir, kind.prefix); err != nil {
				return err
			}
			if len(files) > 0 {
				return fmt.Errorf("%s is misplaced: by %s, the %s* files belong in %s; move them there, or correct dataDir and dataLogDir", files[0].path, kind.key, kind.prefix, kind.home)
			}
		}
	}
	return nil
}

// brokenLink returns the symbolic link that makes path unreachable, if there is one.
func (s *Store) brokenLink(path string) string {
	for ; s.isMissing(path) && path != filepath.Dir(path); path = filepath.Dir(path) {
		entries, _ := s.fs.ReadDir(filepath.Dir(path)) // The parent may be missing too.
		if slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
			return e.Name() == filepath.Base(path) && vfs.IsBrokenLink(e)
		}) {
			return path
		}
	}
	return ""
}

// checkLogsExist refuses a standalone server's snapshots without any log. One snapshot besides snapshot.0
// may be a restored backup, but only logged transactions lead to a second. (A member of an ensemble can get
// several from its leader.)
func (s *Store) checkLogsExist(snapshots []file) error {
	logs, err := list(s.fs, s.logDir, logPrefix)
	if err != nil || len(logs) > 0 || len(snapshots) == 0 {
		return err
	}
	newest := snapshots[len(snapshots)-1]
	if !slices.ContainsFunc(snapshots, func(f file) bool { return 0 < f.zxid && f.zxid < newest.zxid }) {
		return nil
	}
	return fmt.Errorf("%s has no transaction log, so any write after %s is missing: correct dataLogDir or put the logs back; "+
		"to start from one snapshot alone, move the others away", s.logDir, newest.path)
}

// checkLogSuffixes refuses a newest log that exists only as, say, log.1f.fixed. Apache's server would read
// that file, and without a manifest nothing else shows that it is needed.
func (s *Store) checkLogSuffixes() error {
	logs, err := list(s.fs, s.logDir, logPrefix)
	if err != nil || s.isMissing(s.logDir) {
		return err
	}
	entries, err := s.fs.ReadDir(s.logDir)
	for _, e := range entries {
		zxid, _, ok := parseName(strings.TrimSuffix(e.Name(), filepath.Ext(e.Name())), logPrefix)
		if ok && (len(logs) == 0 || zxid > logs[len(logs)-1].zxid) {
			return fmt.Errorf("%s seems to be the newest log: restore it as %s, or move it to another directory",
				filepath.Join(s.logDir, e.Name()), logName(zxid))
		}
	}
	return err
}

// inspection is one read-only pass over the data directory.
type inspection struct {
	Recovery
	store    *Store
	required []requirement // not yet seen in the logs, ascending
	manifest manifest      // of what was found

	// What Recover has to do afterwards.
	incoming *file // a snapshot whose installation was interrupted
	cuts     []cut
	newest   string // the log that holds the last transaction
}

// requirement is a transaction that the history must contain, and the file that proves it.
type requirement struct {
	zxid    jute.Zxid
	witness string
}

func (in *inspection) warn(format string, args ...any) {
	in.Warnings = append(in.Warnings, fmt.Sprintf(format, args...))
}

// inspect reads the newest valid snapshot and the transactions after it into r.
func (s *Store) inspect(r Restorer) (*inspection, error) {
	epochs, err := s.readEpochs()
	if err != nil {
		return nil, err
	}
	in := &inspection{store: s, manifest: manifest{Epochs: epochs}}
	incoming, err := list(s.fs, s.snapDir, incomingPrefix(epochs)+snapPrefix)
	if err != nil {
		return nil, err
	}
	if len(incoming) > 0 {
		in.incoming = &incoming[0]
		return in, in.loadSnapshot(r, incoming[:1], false)
	}
	snapshots, err := list(s.fs, s.snapDir, snapPrefix)
	if err != nil {
		return nil, err
	}
	if err := in.loadSnapshot(r, snapshots, s.opts.TrustEmpty); err != nil {
		return nil, err
	}
	if err := in.loadRequirements(); err != nil {
		return nil, err
	}
	hasManifest := len(in.manifest.Durable) > 0
	if epochs.Current <= 0 && !hasManifest && len(in.required) == 0 {
		if err := s.checkLogsExist(snapshots); err != nil {
			return nil, err
		}
	}
	if err := in.replay(r); err != nil {
		return nil, err
	}
	in.Empty = in.Info == nil && in.Txns == 0
	if in.Empty && epochs.Current > 0 && !s.opts.TrustEmpty {
		// Its epoch could win this server an election, and the others would adopt its empty tree.
		return nil, fmt.Errorf("%s has epoch files but neither snapshots nor logs: put those back, or empty the directory so that the server copies the leader's data", s.snapDir)
	}
	return in, in.checkSnapshotName()
}

// checkSnapshotName refuses a backup that a member was given under too low a zxid, such as snapshot.0. It
// would pass for an empty or outdated server, and the others would never get its data. Within an epoch a low
// name proves nothing, because Apache's snapshots are fuzzy.
func (in *inspection) checkSnapshotName() error {
	if !in.store.opts.Member || in.Txns > 0 || in.Info == nil || in.Info.Last == nil {
		return nil
	}
	end := *in.Info.Last
	if end.Counter() > 0 && (in.Last == 0 || in.Last.Epoch() < end.Epoch()) {
		return fmt.Errorf("%s holds transactions up to %v: if it is a backup, rename it to %s; otherwise %s",
			in.Snapshot, end, snapName(end), restoreAdvice)
	}
	return nil
}

// loadSnapshot tries the files from the newest on. The logs have to make up for those that are damaged.
func (in *inspection) loadSnapshot(r Restorer, files []file, optional bool) error {
	var damaged error
	for _, f := range slices.Backward(files[max(0, len(files)-maxSnapshots):]) {
		info, err := readNamedSnapshot(in.store.fs, f, r.Begin())
		if err == nil {
			in.Snapshot, in.Info, in.Last = f.path, info, info.Zxid
			return r.Loaded(info)
		}
		if !errors.Is(err, ErrCorrupt) {
			return err
		}
		if damaged == nil {
			damaged = err
		}
		in.required = append(in.required, requirement{f.zxid, f.path})
		in.warn("skipping a damaged snapshot: %v", err)
	}
	if damaged != nil && !optional {
		return fmt.Errorf("no snapshot in %s can be read: %w; %s%s",
			in.store.snapDir, damaged, restoreAdvice, in.trustEmptyAdvice())
	}
	r.Begin()
	return r.Loaded(nil)
}

// loadRequirements adds the manifest's requirements, and drops all that the snapshot satisfies.
func (in *inspection) loadRequirements() error {
	durable, err := in.store.loadManifest(in.manifest.Epochs)
	if err == nil && len(durable) == 0 {
		err = in.store.checkLogSuffixes()
	}
	for _, zxid := range durable {
		if zxid <= in.Last {
			in.manifest.add(zxid)
		}
		in.required = append(in.required, requirement{zxid, in.store.manifestPath()})
	}
	in.required = slices.DeleteFunc(in.required, func(r requirement) bool { return r.zxid <= in.Last })
	slices.SortStableFunc(in.required, func(a, b requirement) int { return cmp.Compare(a.zxid, b.zxid) })
	return err
}

// contiguous reports whether next can directly follow prev in a history.
func contiguous(prev, next jute.Zxid) bool {
	return next <= prev+1 || next.Epoch() > prev.Epoch() && next.Counter() <= 1
}

func (in *inspection) replay(r Restorer) error {
	reader, err := in.store.Read(in.Last + 1)
	if err != nil {
		return err
	}
	defer reader.closeFile()
	if len(reader.files) == 0 && in.Last > 0 && len(in.manifest.Durable) == 0 {
		in.warn("%s has no transaction log: any write after %s is missing", in.store.logDir, in.Snapshot)
	}
	for e := (Entry{}); reader.Next(&e); {
		in.cuts = reader.cuts
		if err := in.checkNext(e.Zxid, reader.cur.path); err != nil {
			return err
		}
		if err := r.Txn(e); err != nil {
			at := reader.pos - frameSize(e.Data)
			return fmt.Errorf("%s: offset %d: transaction %v: %w", reader.cur.path, at, e.Zxid, err)
		}
		in.Txns++
		in.Last, in.newest = max(in.Last, e.Zxid), reader.cur.path
		in.manifest.add(e.Zxid)
	}
	in.cuts = reader.cuts
	switch err := reader.Err(); {
	case in.store.opts.Live && len(reader.files) == 0 && len(in.required) == 0 &&
		(err == nil || errors.Is(err, ErrCorrupt)):
		return nil
	case errors.Is(err, ErrCorrupt):
		return fmt.Errorf("%w; %s%s", err, restoreAdvice, in.acceptLossAdvice(reader.cur.path))
	case err != nil:
		return err
	case len(in.required) > 0:
		return in.unmet("")
	}
	for _, c := range in.cuts {
		in.warn("%s: offset %d: torn tail, not replayed (%s)", c.file.path, c.at, c.reason)
	}
	return nil
}

// checkNext verifies that nothing is missing before the transaction with this zxid, which is in log.
func (in *inspection) checkNext(zxid jute.Zxid, log string) error {
	if s := in.store; in.Info == nil && !s.opts.TrustEmpty {
		return fmt.Errorf("%s holds transactions, but there is no snapshot in %s: correct dataDir, or %s%s", s.logDir, s.snapDir, restoreAdvice, in.trustEmptyAdvice())
	}
	if !contiguous(in.Last, zxid) {
		return in.missing(fmt.Sprintf("%s continues at %v", log, zxid), log)
	}
	for ; len(in.required) > 0 && in.required[0].zxid <= zxid; in.required = in.required[1:] {
		if in.required[0].zxid < zxid {
			return in.unmet(log)
		}
	}
	return nil
}

// unmet is the error for the first requirement.
func (in *inspection) unmet(badLog string) error {
	r := in.required[0]
	return in.missing(fmt.Sprintf("%s shows that the history reached %v", r.witness, r.zxid), badLog)
}

// missing is the error for a history that breaks off after in.Last.
func (in *inspection) missing(evidence, badLog string) error {
	where := in.store.logDir
	if n := len(in.cuts); n > 0 {
		c := in.cuts[n-1]
		where = fmt.Sprintf("%s: offset %d: %s", c.file.path, c.at, c.reason)
	}
	return fmt.Errorf("%s: transactions from %v on are missing (%s): %w; check dataDir and dataLogDir, and %s%s",
		where, in.Last+1, strings.Join(append([]string{evidence}, in.Warnings...), "; "), ErrCorrupt,
		restoreAdvice, in.acceptLossAdvice(badLog))
}
