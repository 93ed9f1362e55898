package mirror

import "slices"

// maxWatermarks bounds the history of one partition.
const maxWatermarks = 16

// watermark says that no record at or above an offset was committed at a time. Compaction cannot have seen
// those records by then, so their tombstones and markers stay for delete.retention.ms from that time.
type watermark struct{ offset, atMs int64 }

// watermarks are the high watermarks that the copy has not reached yet, in ascending order.
type watermarks struct{ list []watermark }

func (w *watermarks) add(offset, atMs int64) {
	if n := len(w.list); n > 0 && offset <= w.list[n-1].offset {
		if offset == w.list[n-1].offset {
			w.list[n-1].atMs = atMs
		}
		return
	}
	w.list = append(w.list, watermark{offset, atMs})
	if len(w.list) < maxWatermarks {
		return
	}
	// Dropping an entry only makes the copy look older. Drop the one whose neighbors are closest in time.
	span := func(i int) int64 { return w.list[i+1].atMs - w.list[i-1].atMs }
	drop := 1
	for i := 2; i < len(w.list)-1; i++ {
		if span(i) < span(drop) {
			drop = i
		}
	}
	w.list = slices.Delete(w.list, drop, drop+1)
}

// lastBelow returns the last time at which the high watermark was seen at or below offset, or 0.
func (w *watermarks) lastBelow(offset int64) (atMs int64) {
	for _, mark := range w.list {
		if mark.offset <= offset {
			atMs = mark.atMs
		}
	}
	return atMs
}

func (w *watermarks) dropThrough(offset int64) {
	w.list = slices.DeleteFunc(w.list, func(mark watermark) bool { return mark.offset <= offset })
}
