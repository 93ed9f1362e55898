package remotelog

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/quota"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/tiering"
	"github.com/kalda/kalda/internal/kafka/partition"
	"github.com/kalda/kalda/internal/kafka/replication/throttle"
	"github.com/kalda/kalda/internal/objectstore"
	"github.com/kalda/kalda/internal/objectstore/storetest"
	"github.com/kalda/kalda/internal/peer/request"
)

const aivenKey = "p/t-oUJRRhb9QnKqUkaFFA_LeA/0/00000000000000000000-emyfVnoaSvuvKiJdbRBt8A"

func fixture(t testing.TB, name string) []byte {
	b, err := os.ReadFile("testdata/aiven/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// aivenSegment returns the segment of the fixtures, and a Tier that reads them.
func aivenSegment(t testing.TB) (*tiering.Segment, *Tier, *storetest.Store) {
	var c catalog
	if err := request.EachBatch(fixture(t, "metadata.log"), c.applyBatch); err != nil {
		t.Fatal(err)
	}
	store := new(storetest.Store)
	for _, suffix := range []string{tiering.SuffixLog, tiering.SuffixIndexes, tiering.SuffixManifest} {
		store.Set(aivenKey+suffix, fixture(t, "segment"+suffix))
	}
	client := store.Client("", func(string, string) error { return nil })
	tier := &Tier{ctx: t.Context(), prefix: "changed/", store: objectstore.Client{Store: client, Timeout: time.Minute}}
	tier.fetchQuota = throttle.New(quota.Window{Samples: 1, SampleLength: time.Second})
	segments, _ := c.segments(slices.Collect(c.state.Partitions())[0])
	return &segments.All()[0].Segment, tier, store
}

func metadataValues(t testing.TB) (values [][]byte) {
	for v, rest, err := batch.Next(fixture(t, "metadata.log")); err == nil; v, rest, err = batch.Next(rest) {
		records, _ := v.Records(nil)
		for r := new(batch.Record); records.Next(r); {
			values = append(values, r.Value)
		}
	}
	return values
}

func TestRecordsEqualApaches(t *testing.T) {
	values := metadataValues(t)
	for _, value := range values {
		s, err := tiering.DecodeRecord(value)
		if err != nil || !bytes.Equal(tiering.AppendRecord(nil, s), value) {
			t.Errorf("%x becomes %+v, %v", value, s, err)
		}
	}
	s, _, _ := aivenSegment(t)
	if len(values) != 2 || s.State != tiering.CopyFinished || s.End != 100 || s.Size != 7690 || !s.NoAborts {
		t.Errorf("%d records describe %+v", len(values), s)
	}
	if _, err := tiering.DecodeRecord([]byte{1, 0, 1}); err == nil || !strings.Contains(err.Error(), "version 1") {
		t.Errorf("a record of a later version: %v", err)
	}
}

func TestMetadataPartitionEqualsApaches(t *testing.T) {
	id, _ := base64.RawURLEncoding.DecodeString("QL0eDUA0S36QFTGHWRaKDw")
	if got := (tiering.Partition{TopicID: [16]byte(id)}).MetadataPartition(50); got != 40 {
		t.Errorf("got partition %d, want 40", got)
	}
}

func readAll(t *testing.T, tier *Tier, s *tiering.Segment, l *layout) (values []string) {
	for i := range l.blocks {
		b, err := tier.loadBlock(s, l, i)
		if err != nil || b.damage != nil {
			t.Fatalf("block %d: %v, %+v", i, err, b)
		}
		for _, ref := range b.batches {
			if l.firstBlock(ref.Base) != i {
				t.Errorf("offset %d is looked for in block %d, not %d", ref.Base, l.firstBlock(ref.Base), i)
			}
			records, _ := batch.View(b.data[ref.pos:ref.end()]).Records(nil)
			for r := new(batch.Record); records.Next(r); {
				values = append(values, string(r.Value))
			}
		}
	}
	return values
}

func TestCompressedSegmentIsReadInBlocksOfAnySize(t *testing.T) {
	s, tier, _ := aivenSegment(t)
	var want []string
	for i := range 100 {
		want = append(want, fmt.Sprint("record ", i))
	}
	for _, size := range []int64{1, 300, 1000, 1500, 1 << 20} {
		for _, indexed := range []bool{true, false} {
			l, err := tier.loadLayout(s, largeBlocks)
			_, indexes, readErr := tier.readObjects(s)
			if err = errors.Join(err, readErr); err != nil {
				t.Fatal(err)
			}
			if !indexed {
				indexes.Offsets = nil
			}
			l.blocks = tiering.SplitBlocks(s, indexes.Offsets, size)
			if l.blocks, err = tier.splitLargeBlocks(s, l, max(size, batch.HeaderSize)); err != nil {
				t.Fatal(err)
			}
			l.summaries = slices.Grow(l.summaries[:0], len(l.blocks))[:len(l.blocks)]
			if got := readAll(t, tier, s, l); !slices.Equal(got, want) || size < 2000 && len(l.blocks) < 2 {
				t.Errorf("%d blocks of %d bytes, indexed %v: %q", len(l.blocks), size, indexed, got)
			}
		}
	}
}

func TestEncryptedSegmentIsRefusedByName(t *testing.T) {
	s, tier, store := aivenSegment(t)
	store.Set(aivenKey+tiering.SuffixManifest, bytes.Replace(fixture(t, "segment.rsm-manifest"),
		[]byte(`"compression"`), []byte(`"encryption":{"dataKey":"k:AA==","aad":"AA=="},"compression"`), 1))
	if _, err := tier.loadLayout(s, largeBlocks); !errors.Is(err, tiering.ErrEncrypted) {
		t.Errorf("got %v", err)
	}
}

// A segment of Apache's has no checksums but those of its batches. Whichever bit is wrong, a reader gets the
// right batch or an error, and never skips one. Only a leader epoch is beyond any check.
func TestDamagedBlockNeverServesWrongRecords(t *testing.T) {
	s, tier, _ := aivenSegment(t)
	l, err := tier.loadLayout(s, largeBlocks)
	if err != nil {
		t.Fatal(err)
	}
	whole, err := tier.loadBlock(s, l, 0)
	if err != nil {
		t.Fatal(err)
	}
	const count, epochAt = 4, 12
	intact := whole.data[:whole.batches[count].pos]
	for bit := range 8 * len(intact) {
		b := &block{data: slices.Clone(intact)}
		b.data[bit/8] ^= 1 << (bit % 8)
		if !visitIntact(b.data, extent{limit: count}, func(ref batchRef) { b.batches = append(b.batches, ref) }) {
			b.damage = tiering.ErrCorrupt
		}
		for offset, want := range whole.batches[:count] {
			got, err := b.from(batch.Offset(offset))
			if err == nil && (len(got) == 0 || got[0].Base != want.Base ||
				!bytes.Equal(b.data[got[0].pos+epochAt+4:got[0].end()], intact[want.pos+epochAt+4:want.end()])) {
				t.Fatalf("with bit %d flipped, offset %d gets %+v", bit, offset, got)
			}
		}
	}
}

func FuzzRecord(f *testing.F) {
	for _, value := range metadataValues(f) {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value []byte) {
		s, err := tiering.DecodeRecord(value)
		if err != nil || s == nil {
			return
		}
		encoded := tiering.AppendRecord(nil, s)
		again, err := tiering.DecodeRecord(encoded)
		if err != nil || !bytes.Equal(tiering.AppendRecord(nil, again), encoded) || again.Key("") != s.Key("") {
			t.Fatalf("%+v becomes %+v, %v", s, again, err)
		}
	})
}

func FuzzObjects(f *testing.F) {
	f.Add(fixture(f, "segment.log"), fixture(f, "segment.indexes"), fixture(f, "segment.rsm-manifest"))
	f.Fuzz(func(t *testing.T, log, indexes, manifest []byte) {
		s, tier, store := aivenSegment(t)
		store.Set(aivenKey+tiering.SuffixLog, log)
		store.Set(aivenKey+tiering.SuffixIndexes, indexes)
		store.Set(aivenKey+tiering.SuffixManifest, manifest)
		l, err := tier.loadLayout(s, largeBlocks)
		for i := 0; err == nil && i < len(l.blocks); i++ {
			var b *block
			if b, err = tier.loadBlock(s, l, i); err == nil && len(b.batches) > 0 && b.batches[0].Last >= s.End {
				t.Fatalf("a batch ends at offset %d, outside the segment", b.batches[0].Last)
			}
		}
	})
}

func TestCompressedChunksAreLoadedOnce(t *testing.T) {
	for _, window := range []int64{1, 2500, 1 << 20} {
		s, tier, store := aivenSegment(t)
		var loads []func()
		tier.blocks = newCache[blockKey, *block](10, nil, func(load func()) { loads = append(loads, load) })
		tier.blocks.setLimit(1 << 20)
		l, err := tier.loadLayout(s, 1)
		if err != nil || len(l.blocks) < 2 {
			t.Fatalf("loadLayout() = %+v, %v; want at least two blocks", l, err)
		}
		rd, before := reader{t: tier, r: &replica{Partition: new(partition.Partition)}}, store.BytesRead()
		rd.claim, _ = newStreams(1<<20).begin(streamKey{replica: rd.r}, 0, window)
		for i := range l.blocks {
			rd.prefetchBlocks(s, l, i, window, false)
			for _, load := range loads {
				load()
			}
			loads = nil
			if b, err := rd.blockOf(s, l, i); err != nil || b.damage != nil {
				t.Fatalf("block %d: %+v, %v", i, b, err)
			}
		}
		if got, want := store.BytesRead()-before, len(fixture(t, "segment.log")); got != want {
			t.Errorf("a window of %d bytes has read %d bytes of %d", window, got, want)
		}
	}
}
