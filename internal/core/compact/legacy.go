package compact

import (
	"errors"
	"slices"

	"github.com/kalda/kalda/internal/format/batch"
)

// legacyMessages decodes an entry of format 0 or 1. An entry that no consumer could decode has no messages.
// One that is only too large for this node is an error: skipping it would let its keys outlive their
// tombstones.
func legacyMessages(entry []byte, d *batch.Decompressor) ([]batch.Message, error) {
	list, err := batch.Messages(entry, d)
	if errors.Is(err, batch.ErrTooBig) {
		return nil, err
	}
	return list, nil
}

func (m *Mapper) addLegacy(entry []byte) (full bool, err error) {
	list, err := legacyMessages(entry, m.Codec)
	if err != nil {
		return false, err
	}
	for i := range list {
		if e := &list[i]; e.Key != nil && m.maps(e.Offset, e.Value != nil) && !m.Keys.Put(e.Key, e.Offset) {
			return true, nil
		}
	}
	if last := batch.View(entry).BaseOffset(); last >= m.From { // a wrapper has its last message's offset
		m.Keys.MarkMappedThrough(last)
	}
	return false, nil
}

func (f *Filter) appendLegacy(dst, entry []byte) ([]byte, error) {
	list, err := legacyMessages(entry, f.Codec)
	if err != nil {
		return dst, err
	}
	kept := slices.DeleteFunc(list, func(m batch.Message) bool { return !f.keepsLegacy(&m) })
	f.Stats.RecordsRead += int64(len(list))
	f.Stats.RecordsKept += int64(len(kept))
	switch len(kept) {
	case len(list):
		return append(dst, entry...), nil
	case 0:
		return dst, nil
	}
	return batch.AppendRetainedMessages(dst, entry, kept)
}

func (f *Filter) keepsLegacy(m *batch.Message) bool {
	switch {
	case m.Offset > f.Keys.Latest():
		return true
	case m.Offset+1 == f.End: // these formats have no empty batch to mark the end of the round
		return true
	case m.Key == nil:
		f.Stats.Keyless++
		return false
	}
	return m.Offset >= f.Keys.Get(m.Key) &&
		(m.Value != nil || f.KeepLegacyDeletes || !f.Gate.mayRemoveTombstone(m.Offset))
}
