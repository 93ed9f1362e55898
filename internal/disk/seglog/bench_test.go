package seglog

import (
	"fmt"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logdir"
)

func openLogOnDisk(b testing.TB, cfg Config) (*Dir, *Log) {
	d, err := OpenDir(vfs.OS(), b.TempDir(), quietOptions)
	if err != nil {
		b.Fatal(err)
	}
	l, err := d.Open(Spec{Topic: "bench", ID: testID, Config: cfg})
	if err != nil {
		b.Fatal(err)
	}
	return d, l
}

func BenchmarkAppend(b *testing.B) {
	for _, size := range []int{100, 16 << 10, 64 << 10} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			cfg := DefaultConfig()
			cfg.SegmentBytes = 256 << 20
			cfg.RetentionBytes = 256 << 20
			_, l := openLogOnDisk(b, cfg)
			raw, _ := batch.Build(nil, batch.MetaWithoutProducer(0, 0, 1000), []batch.Record{{Value: make([]byte, size)}})
			v := batch.View(raw)
			b.SetBytes(int64(len(raw)))
			b.ReportAllocs()
			for b.Loop() {
				batch.Stamp(v, l.EndOffset(), 0)
				if err := l.Append(1000, raw); err != nil {
					b.Fatal(err)
				}
				if l.SegmentCount() > 2 {
					_, _ = l.ApplyRetention(1000, l.EndOffset())
					_ = l.dir.PurgeDeleted(1<<60, nil)
				}
			}
		})
	}
}

func BenchmarkReadTail(b *testing.B) {
	_, l := openLogOnDisk(b, DefaultConfig())
	raw, _ := batch.Build(nil, batch.MetaWithoutProducer(0, 0, 1000), []batch.Record{{Value: make([]byte, 1000)}})
	v := batch.View(raw)
	b.ReportAllocs()
	for b.Loop() {
		o := l.EndOffset()
		batch.Stamp(v, o, 0)
		if err := l.Append(1000, raw); err != nil {
			b.Fatal(err)
		}
		s, err := l.Read(o, o+1, 1<<20, true)
		if err != nil || s.Len() != len(raw) {
			b.Fatal(err, s.Len())
		}
		s.Release()
	}
}

func BenchmarkReadRandom(b *testing.B) {
	_, l := openLogOnDisk(b, DefaultConfig())
	raw, _ := batch.Build(nil, batch.MetaWithoutProducer(0, 0, 1000), []batch.Record{{Value: make([]byte, 1000)}})
	for range 100_000 {
		batch.Stamp(raw, l.EndOffset(), 0)
		if err := l.Append(1000, raw); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportAllocs()
	i := batch.Offset(0)
	for b.Loop() {
		i = (i*7 + 13) % 100_000
		s, err := l.Read(i, l.EndOffset(), 1<<16, true)
		if err != nil || s.Len() == 0 {
			b.Fatal(err, s.Len())
		}
		s.Release()
	}
}

// BenchmarkOpen opens many partitions, after a clean shutdown and after a kill.
func BenchmarkOpen(b *testing.B) {
	const n = 2_000
	path := b.TempDir()
	d, err := OpenDir(vfs.OS(), path, quietOptions)
	if err != nil {
		b.Fatal(err)
	}
	specs := make([]Spec, n)
	for i := range specs {
		specs[i] = Spec{Topic: "bench", Partition: int32(i), ID: testID, Config: DefaultConfig()}
		l, err := d.Open(specs[i])
		if err != nil {
			b.Fatal(err)
		}
		l.mu.Lock()
		l.folder.exists = true
		_ = d.fs.MkdirAll(l.Path(), 0o755)
		_ = vfs.WriteInPlace(d.fs, l.filePath(logdir.FilePartitionMetadata), logdir.EncodePartitionMetadata(testID), false)
		_ = l.addSegment(1, 0)
		l.mu.Unlock()
		raw, _ := batch.Build(nil, batch.MetaWithoutProducer(0, 0, 1000), []batch.Record{{Value: make([]byte, 1000)}})
		if err := l.Append(1, raw); err != nil {
			b.Fatal(err)
		}
		_ = l.active().seal()
		l.active().closeFiles()
		l.flushes.restartAt(1)
	}
	_ = d.saveCheckpoints()
	for _, clean := range []bool{true, false} {
		b.Run(fmt.Sprintf("clean=%v", clean), func(b *testing.B) {
			_ = d.lock.Close()
			for b.Loop() {
				if clean {
					_ = vfs.WriteInPlace(d.fs, path+"/"+logdir.FileCleanShutdown, logdir.EncodeCleanShutdown(1), false)
				}
				if d, err = OpenDir(vfs.OS(), path, quietOptions); err != nil {
					b.Fatal(err)
				}
				for _, s := range specs {
					if l, err := d.Open(s); err != nil || l.EndOffset() != 1 {
						b.Fatal(l)
					}
				}
				_ = d.Abandon()
			}
		})
	}
}

// BenchmarkReadSequential models a consumer that reads a log of small batches in order, 64 KiB at a time.
func BenchmarkReadSequential(b *testing.B) {
	_, l := openLogOnDisk(b, DefaultConfig())
	raw, _ := batch.Build(nil, batch.MetaWithoutProducer(0, 0, 1000), []batch.Record{{Value: make([]byte, 100)}})
	const count = 100_000
	for range count {
		batch.Stamp(batch.View(raw), l.EndOffset(), 0)
		if err := l.Append(1000, raw); err != nil {
			b.Fatal(err)
		}
	}
	if err := l.Roll(1000); err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	o := batch.Offset(0)
	for b.Loop() {
		s, err := l.Read(o, l.EndOffset(), 64<<10, true)
		if err != nil || s.Len() == 0 {
			b.Fatal(o, s.Len(), err)
		}
		if o += batch.Offset(s.Len() / len(raw)); o >= count {
			o = 0
		}
		s.Release()
	}
}

// Before a consumer gets batches from an earlier run, all their headers are read.
func BenchmarkReadInOrder(b *testing.B) {
	for _, size := range []int{100, 16 << 10} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			_, l := openLogOnDisk(b, DefaultConfig())
			raw, _ := batch.Build(nil, batch.MetaWithoutProducer(0, 0, 1000), []batch.Record{{Value: make([]byte, size)}})
			for range 2 << 20 / len(raw) {
				batch.Stamp(batch.View(raw), l.EndOffset(), 0)
				if err := l.Append(1000, raw); err != nil {
					b.Fatal(err)
				}
			}
			b.SetBytes(1 << 20)
			for b.Loop() {
				s, err := l.ReadInOrder(0, l.EndOffset(), 1<<20, true)
				if err != nil {
					b.Fatal(err)
				}
				s.Release()
			}
		})
	}
}
