package seglog

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

// damageHeaders damages a few batch headers in a log file, and returns the new content, the base offsets of
// those batches, and a description. It never flips a single bit of a base offset or a leader epoch, which no
// checksum covers. If fullScan is set, it may damage a base offset together with the checksum.
func damageHeaders(r *rand.Rand, raw []byte, positions []int, fullScan bool) (b []byte, damaged map[batch.Offset]bool, description string) {
	b, damaged = bytes.Clone(raw), map[batch.Offset]bool{}
	for range 2 + r.IntN(4) {
		i := r.IntN(len(positions))
		header := b[positions[i]:][:batch.HeaderSize]
		damaged[batch.View(raw[positions[i]:]).BaseOffset()] = true
		kinds := 3
		if fullScan {
			kinds = 4
		}
		switch r.IntN(kinds) {
		case 0:
			byteInBatch := 16 + r.IntN(batch.HeaderSize-16)
			if r.IntN(8) == 0 {
				byteInBatch = 8 + r.IntN(4) // the length
			}
			header[byteInBatch] ^= 1 << r.IntN(8)
			description += fmt.Sprintf(" a bit of byte %d of batch %d,", byteInBatch, i)
		case 1:
			clear(header)
			description += fmt.Sprintf(" batch %d zeroed,", i)
		case 2:
			for j := range header {
				header[j] = byte(r.Uint32())
			}
			description += fmt.Sprintf(" batch %d random,", i)
		case 3: // Trusting this base offset would leave earlier offsets without a batch.
			header[7] ^= 1 << r.IntN(8)
			header[17] = ^raw[positions[i]+17]
			description += fmt.Sprintf(" base offset and checksum of batch %d,", i)
		}
	}
	return b, damaged, description
}

// Without a power loss, several damaged headers in one log cost those batches and no others.
func TestSeveralDamagedBatches(t *testing.T) {
	t.Parallel()
	all, want := disksWithoutPowerLoss(t)
	for shutdown, image := range all {
		bases := segmentBases(t, image)
		for seed := range uint64(100) {
			r := rand.New(rand.NewPCG(seed, 1))
			name, raw := readLogFile(t, image, bases[r.IntN(len(bases))])
			b, damaged, what := damageHeaders(r, raw, batchPositions(t, raw), shutdown == "killed before a checkpoint")
			m := image.AfterKill()
			if err := vfs.WriteInPlace(m, name, b, true); err != nil {
				t.Fatal(err)
			}
			l, err := openDir(t, m).Open(Spec{Topic: "t", ID: testID, Config: testConfig()})
			if err == nil {
				err = checkOnlyBatchesLost(l, want, damaged)
			}
			if err != nil {
				t.Errorf("%s, seed %d,%s of %s: %v", shutdown, seed, what, name, err)
			}
		}
	}
}

// After a clean shutdown, readers are the first to meet damaged base offsets. A read at any offset must
// return records or an error, because an empty result would make a consumer wait forever.
func TestReadersOfDamagedBaseOffsets(t *testing.T) {
	t.Parallel()
	image, _ := diskWithLog(t, true)
	bases := segmentBases(t, image)
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 1))
		name, raw := readLogFile(t, image, bases[r.IntN(len(bases))])
		at := batchPositions(t, raw)
		for range 1 + r.IntN(3) {
			pos := at[r.IntN(len(at))]
			raw[pos+7] ^= 1 << r.IntN(8)
			raw[pos+17] ^= byte(r.IntN(2))
		}
		m := image.AfterKill()
		if err := vfs.WriteInPlace(m, name, raw, true); err != nil {
			t.Fatal(err)
		}
		l := openLog(t, openDir(t, m))
		for o := l.LocalStart(); o < l.EndOffset(); o++ {
			s, err := l.Read(o, l.EndOffset(), 1<<20, true)
			if err == nil && s.Len() == 0 {
				t.Fatalf("seed %d: Read(%d) of a log that ends at %d returned nothing; want a batch or an error",
					seed, o, l.EndOffset())
			}
			s.Release()
		}
	}
}

// checkOnlyBatchesLost checks that the log has all batches of want except the damaged ones, and that it ends
// where want does. If the last batches are damaged, their headers cannot tell the end, so any end after the
// intact batches is accepted.
func checkOnlyBatchesLost(l *Log, want []byte, damaged map[batch.Offset]bool) error {
	good, _, err := readSurvivors(l)
	if err != nil {
		return err
	}
	end, lastIsIntact := batch.Offset(0), false
	for rest := want; len(rest) > 0; {
		var v batch.View
		v, rest, _ = batch.Next(rest)
		got := good[v.BaseOffset()]
		if got == nil && !damaged[v.BaseOffset()] || got != nil && !bytes.Equal(got, v) {
			return fmt.Errorf("the batch at offset %d is lost", v.BaseOffset())
		}
		if lastIsIntact = !damaged[v.BaseOffset()]; lastIsIntact {
			end = v.LastOffset() + 1
		}
	}
	if got := l.EndOffset(); got < end || lastIsIntact && got > end {
		return fmt.Errorf("the log ends at %d, want %d", got, end)
	}
	return nil
}

// A base offset beyond the range of the segment's indexes is damage, even in the last batch, where no
// successor shows it. If it were trusted, the log would continue from that offset.
func TestBaseOffsetBeyondTheIndexRangeIsCorrected(t *testing.T) {
	t.Parallel()
	image, want := diskWithLog(t, false)
	bases := segmentBases(t, image)
	name, raw := readLogFile(t, image, bases[len(bases)-1])
	at := batchPositions(t, raw)
	for _, far := range []batch.Offset{math.MaxInt32, 1 << 40, 1 << 62} {
		m := image.AfterKill()
		b := bytes.Clone(raw)
		last := b[at[len(at)-1]:]
		binary.BigEndian.PutUint64(last, uint64(batch.View(last).BaseOffset()+far))
		if err := vfs.WriteInPlace(m, name, b, true); err != nil {
			t.Fatal(err)
		}
		if err := checkOnlyBatchLost(openLog(t, openDir(t, m)), want, -1); err != nil {
			t.Errorf("base offset raised by %d: %v", far, err)
		}
	}
}
