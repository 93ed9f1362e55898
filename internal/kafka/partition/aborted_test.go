package partition

import (
	"io/fs"
	"slices"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

// hookedFS calls *onRead before each read of a file.
type hookedFS struct {
	vfs.FS
	onRead *func()
}

type hookedFile struct {
	vfs.File
	onRead *func()
}

func (h hookedFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := h.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return hookedFile{f, h.onRead}, nil
}

func (f hookedFile) ReadAt(b []byte, at int64) (int, error) {
	(*f.onRead)()
	return f.File.ReadAt(b, at)
}

// A consumer waits at the hole. Its fetch runs while the repair reads the disk, after it has removed the
// hole.
func TestAFetchDuringARepairGetsTheRepairedAborts(t *testing.T) {
	log := []batch.View{plainBatch(0, 1), txnBatch(1, 1, 7, 0), markerBatch(2, 1, 7, false), plainBatch(3, 1)}
	disk, onRead := vfs.NewMem(), func() {}
	must(t, mustStart(t, disk).Log().Append(1, log[0]))
	overwrite(t, disk, len(log[0]), slices.Concat(make([]byte, len(log[1])), log[2], log[3]))
	p := mustStart(t, hookedFS{disk, &onRead})
	must(t, p.LoadProducers())
	p.fetch(t, plainBatch(4, 1))
	done := make(chan struct{})
	fetch := func() { // the steps of fetch.checkPosition and fetch.readSlice
		defer close(done)
		bound := p.Bound(ReadCommitted)
		s, err := p.Log().ReadForConsumer(1, bound, 1<<20, true)
		if err != nil {
			t.Errorf("ReadForConsumer() = %v, want no error", err)
			return
		}
		defer s.Release()
		if aborted, err := p.AbortedIn(&s, 1, bound); err == nil && s.Len() > 0 && len(aborted) == 0 {
			t.Errorf("AbortedIn() lists nothing for %d bytes up to offset %d, want the abort of offset 1", s.Len(), bound)
		}
	}
	onRead = func() {
		if len(p.Log().Holes()) == 0 {
			onRead = func() {}
			go fetch()
			select {
			case <-done:
			case <-time.After(100 * time.Millisecond): // The fetch waits for the repair, as it should.
			}
		}
	}
	must(t, p.Repair(followedEpoch, p.Log().Holes()[0], log[1]))
	<-done
}
