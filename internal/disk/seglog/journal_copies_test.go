package seglog

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

// journalFiles returns the journal and the markers, which a second pass of a copy leaves in place.
func journalFiles(t *testing.T, disk *vfs.Mem) map[string][]byte {
	files := map[string][]byte{}
	for _, dir := range []string{"/data/", "/data/t-0/"} {
		entries, err := disk.ReadDir(dir)
		noErrors(t, err)
		for _, e := range entries {
			if strings.Contains(e.Name(), "journal") {
				files[dir+e.Name()], err = vfs.ReadFile(disk, dir+e.Name())
				noErrors(t, err)
			}
		}
	}
	return files
}

func TestJournalOfAnEarlierCopyChangesNoSegment(t *testing.T) {
	t.Parallel()
	replaceFrom := func(end batch.Offset, records int) func(*testing.T, *Log) {
		return func(t *testing.T, l *Log) {
			noErrors(t, l.TruncateTo(end), l.Append(1_000_000, oneBatch(t, end, records, 1000, 2)))
		}
	}
	changes := map[string]func(*testing.T, *Log){
		"compacted":                  func(t *testing.T, l *Log) { noErrors(t, l.Roll(1_000_000), compact(l, 1)) },
		"emptied":                    func(t *testing.T, l *Log) { noErrors(t, l.TruncateTo(0)) },
		"truncated and rolled":       func(t *testing.T, l *Log) { noErrors(t, l.TruncateTo(4), l.Roll(1_000_000)) },
		"replaced by the same size":  replaceFrom(4, 2),
		"replaced by a larger batch": replaceFrom(0, 5),
		"replaced before the first":  replaceFrom(0, 2),
	}
	for name, change := range changes {
		for _, clean := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, clean %t", name, clean), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					j := openJournaled(t, vfs.NewMem(), 1<<20, 1)
					l := j.logs[0]
					for range 5 {
						if name == "compacted" {
							noErrors(t, appendKeyed(t, l, 2, 1))
						} else {
							mustAppend(t, l, oneBatch(t, l.EndOffset(), 2, 1000, 1))
						}
						noErrors(t, l.AwaitSync())
						synctest.Wait()
					}
					firstPass := journalFiles(t, j.disk)
					change(t, l)
					want := readAll(t, l)
					if clean {
						noErrors(t, j.Close(1))
					} else {
						noErrors(t, j.Abandon())
					}
					for path, content := range firstPass {
						noErrors(t, vfs.WriteFile(j.disk, path, content))
					}
					if got := readAll(t, openJournaled(t, j.disk, 1<<20, 1).logs[0]); !bytes.Equal(got, want) {
						t.Fatalf("the log had %d bytes, and has %d other ones", len(want), len(got))
					}
				})
			})
		}
	}
}

func TestJournalRestoresABaseOffsetThatWasTornOff(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		j := openJournaled(t, vfs.NewMem(), 1<<20, 1)
		noErrors(t, j.appendToAll(), j.appendToAll(), j.appendToAll())
		want := readAll(t, j.logs[0])
		noErrors(t, j.Abandon())
		editFile(t, j.disk, segmentFile(0), func(b []byte) []byte {
			clear(b[len(b)/3:][:8])
			return b[:2*len(b)/3]
		})
		if got := readAll(t, openJournaled(t, j.disk, 1<<20, 1).logs[0]); !bytes.Equal(got, want) {
			t.Fatalf("the log had %d bytes, and has %d other ones", len(want), len(got))
		}
	})
}
