package zklog

import (
	"errors"
	"sort"

	"github.com/kalda/kalda/internal/format/jute"
)

// Reader goes through the transactions of the logs in order.
type Reader struct {
	s     *Store
	from  jute.Zxid
	files []file
	w     *window
	cur   file
	pos   int64

	active string // the file being written, and how far it may be read
	bound  int64

	cuts []cut
	err  error
}

// cut is a torn tail.
type cut struct {
	file file
	damage
	recordsEnd int64 // if valid records follow the damage, where the data of the file ends
}

// Read begins at the first transaction with zxid from or a later one. It sees what was appended before the
// call.
func (s *Store) Read(from jute.Zxid) (*Reader, error) {
	s.log.mu.Lock()
	active, bound := s.log.active, s.log.bound
	s.log.mu.Unlock()
	files, err := list(s.fs, s.logDir, logPrefix)
	if err != nil {
		return nil, err
	}
	first := sort.Search(len(files), func(i int) bool { return files[i].zxid > from })
	return &Reader{s: s, from: from, files: files[max(0, first-1):], active: active, bound: bound}, nil
}

// Next reads the next transaction. Its Data is valid until the call after.
func (r *Reader) Next(e *Entry) bool {
	for r.err == nil {
		if r.w == nil && !r.open() {
			return false
		}
		data, err := r.w.frame(r.pos)
		if data == nil {
			r.endFile(err)
			continue
		}
		zxid := EntryZxid(data)
		if r.pos == headerSize && zxid != r.cur.zxid {
			r.err = corrupt(r.cur.path, r.pos, "it begins at %v and was renamed from %s", zxid, logName(zxid))
			break
		}
		r.pos += frameSize(data)
		if zxid >= r.from {
			e.Zxid, e.Data = zxid, data
			return true
		}
	}
	return false
}

// open takes the next file; false when there is none, or an error.
func (r *Reader) open() bool {
	if len(r.files) == 0 {
		return false
	}
	r.cur, r.files = r.files[0], r.files[1:]
	w, err := openWindow(r.s.fs, r.cur.path)
	if err != nil {
		r.err = err
		return false
	}
	r.w, r.pos = w, headerSize
	if r.cur.path == r.active {
		w.size = min(w.size, r.bound)
	}
	if err := w.header(); err != nil {
		r.endFile(err)
		return r.err == nil && (r.w != nil || r.open())
	}
	return true
}

// endFile leaves a file whose records have ended: at zeros if cause is nil, else at damage or a failed read.
func (r *Reader) endFile(cause error) {
	defer r.closeFile()
	d := &damage{r.pos, "zeros in place of a record"}
	if cause == nil && r.pos > headerSize {
		var clean bool
		if clean, r.err = r.w.endsAt(r.pos); clean || r.err != nil {
			return
		}
	} else if cause != nil && !errors.As(cause, &d) {
		r.err = cause
		return
	}
	c := cut{file: r.cur, damage: *d}
	if r.err = r.w.checkTorn(&c); r.err == nil {
		r.cuts = append(r.cuts, c)
	}
}

func (r *Reader) closeFile() {
	if r.w != nil {
		r.w.f.Close()
		r.w = nil
	}
}

// Err is why Next ended, nil at the end of the logs.
func (r *Reader) Err() error { return r.err }

// Close lets go of the open file.
func (r *Reader) Close() error {
	r.closeFile()
	return nil
}
