package zklog

import (
	"bytes"
	"errors"
	"io/fs"

	"github.com/kalda/kalda/internal/format/jute"
)

// ReadDiff reads the transactions that a learner needs to get from its last zxid, after, to the zxid through
// (Zab's DIFF). The first result is the base: the newest zxid of this server's history at or below after. If
// the base is lower than after, the learner has to truncate to it. The returned entries are the transactions
// after the base, and the caller may keep them.
//
// It returns ErrNotFound if the entries exceed maxBytes, or if the logs may lack some of them. Before the
// snapshot that this run started from, an earlier SNAP may have left gaps in the logs and proposals that were
// never committed. Only consecutive zxids are trusted there, and no jump to a new epoch.
func (s *Store) ReadDiff(after, through jute.Zxid, maxBytes int64) (jute.Zxid, []Entry, error) {
	after = min(after, through)
	r, err := s.Read(after)
	if err != nil {
		return 0, nil, err
	}
	defer r.closeFile()
	r.from = 0
	verified := jute.Zxid(s.verifiedFrom.Load())
	base := jute.Zxid(-1)
	if after >= verified {
		base = verified
	}
	var entries []Entry
	// logged is set once last comes from a log file. A purge removes the oldest files first, so it has then
	// removed no later file.
	last, logged := base, false
	for e := (Entry{}); last < max(through, verified) && r.Next(&e); {
		switch {
		case e.Zxid < last:
			continue
		case e.Zxid <= after:
			base = e.Zxid
		case e.Zxid != last+1 && (!logged || last < verified || e.Zxid == last || !contiguous(last, e.Zxid)):
			return 0, nil, ErrNotFound
		case e.Zxid <= through:
			if maxBytes -= recordSize(e.Data); maxBytes < 0 {
				return 0, nil, ErrNotFound
			}
			entries = append(entries, Entry{e.Zxid, bytes.Clone(e.Data)})
		}
		last, logged = e.Zxid, true
	}
	if err := r.Err(); err != nil && !errors.Is(err, fs.ErrNotExist) { // A purge may run meanwhile.
		return 0, nil, err
	}
	if last < max(through, verified) {
		return 0, nil, ErrNotFound
	}
	return base, entries, nil
}
