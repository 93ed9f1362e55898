package mirror

import (
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode"

	"github.com/kalda/kalda/internal/format/batch"
)

// textLog has one word for each offset: "a" is a value of that key, "-a" a tombstone, "A" a value in a
// transaction, "commit" and "abort" are markers, and "_" is a gap.
func textLog(text string, producer int64) Log {
	return func(use func(batch.View) bool) (Offsets, error) {
		words := strings.Fields(text)
		for offset, word := range words {
			meta := batch.MetaWithoutProducer(batch.Offset(offset), 0, 0)
			record := batch.Record{Key: []byte(strings.ToLower(word)), Value: make([]byte, 6)}
			switch {
			case word == "_":
				continue
			case word == "commit":
				meta.Control, record.Key = true, []byte{0, 0, 0, 1}
			case word == "abort":
				meta.Control, record.Key = true, []byte{0, 0, 0, 0}
			case word[0] == '-':
				record = batch.Record{Key: record.Key[1:]}
			}
			if meta.Control || unicode.IsUpper(rune(word[0])) {
				meta.Transactional, meta.ProducerID = true, producer
			}
			v, err := batch.Build(nil, meta, []batch.Record{record})
			if err != nil || !use(v) {
				return Offsets{}, err
			}
		}
		return Offsets{HighWatermark: int64(len(words))}, nil
	}
}

func auditOf(source, copied string) Audit {
	return Audit{Source: textLog(source, 7), Copy: textLog(copied, 107), ProducerShift: 100, MaxKeys: 2}
}

func TestAudit(t *testing.T) {
	for name, test := range map[string]struct {
		source, copied string
		differs        bool
	}{
		"superseded":                    {"_ _ a", "a _ a", false},
		"superseded beyond the copy":    {"_ b a", "a b", false},
		"superseded beyond the reading": {"a b", "_ b a", false},
		"superseded in a transaction":   {"_ A commit", "a A commit", false},
		"tombstone copied":              {"_ _ b", "a -a b", false},
		"tombstone expired in the copy": {"_ -a b", "_ _ b", false},
		"tombstone missed":              {"_ _ b", "a _ b", true},
		"only this replica has it":      {"a -a b", "a _ b", true},
		"missed, then an aborted value": {"_ _ A abort", "a _ A abort", true},
		"still open":                    {"A b", "A b", false},
		"marker yet to be copied":       {"_ b abort", "A b", false},
		"marker missed":                 {"_ _ b", "A _ b", true},
		"marker on this replica":        {"A abort b", "A _ b", true},
		"committed by the next marker":  {"_ _ B commit", "A _ B commit", true},
	} {
		if stop, err := auditOf(test.source, test.copied).Run(); err != nil || (stop != nil) != test.differs {
			t.Errorf("%s: Run() = %v, %v; want no error, and a stop: %v", name, stop, err, test.differs)
		}
	}
}

// A throttled reader never reaches the end of a source that grows faster.
func TestAuditOfAGoodCopyNeedsNoEndOfTheSource(t *testing.T) {
	for source, copied := range map[string]string{
		"_ _ a": "a _ a", "_ b c a": "a b", "_ b c A commit": "a b", "_ b c abort": "A b", "_ -a b": "_ _ b",
	} {
		a := auditOf(source+strings.Repeat(" z", 100), copied)
		whole := a.Source
		a.Source = func(use func(batch.View) bool) (Offsets, error) {
			return whole(func(v batch.View) bool {
				if v.BaseOffset() == 100 {
					t.Errorf("%s: the audit has read on to offset 100", source)
				}
				return use(v)
			})
		}
		if stop, err := a.Run(); stop != nil || err != nil {
			t.Errorf("%s: Run() = %v, %v; want nil, nil", source, stop, err)
		}
	}
}

func TestAuditConcludesNothingFromAFailedRead(t *testing.T) {
	failing := func(func(batch.View) bool) (Offsets, error) { return Offsets{}, io.EOF }
	for _, a := range []Audit{{Source: failing, Copy: textLog("a", 0)}, {Source: textLog("a", 0), Copy: failing}} {
		if stop, err := a.Run(); stop != nil || !errors.Is(err, io.EOF) {
			t.Error(stop, err)
		}
	}
}

// The source is compacted while it is copied. The audit objects exactly if consumers would see a difference.
func TestAuditAgreesWithAConsumer(t *testing.T) {
	consume := func(words []string) map[string]int {
		table := map[string]int{}
		for offset, word := range words {
			if key, deleted := strings.CutPrefix(word, "-"); deleted {
				delete(table, key)
			} else if word != "_" {
				table[key] = offset
			}
		}
		return table
	}
	outcomes := map[bool]int{}
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		var source, copied []string
		for range 30 {
			source = append(source, []string{"", "", "-"}[random.IntN(3)]+string('a'+random.Int32N(8)))
		}
		for next := range source {
			if random.IntN(12) == 0 {
				cleaned := source[:random.IntN(len(source))]
				live := consume(cleaned)
				for offset, word := range cleaned {
					if at, ok := live[word]; !ok || at != offset {
						cleaned[offset] = "_"
					}
				}
			}
			copied = append(copied, source[next])
		}
		differs := !maps.Equal(consume(source), consume(copied))
		outcomes[differs]++
		stop, err := auditOf(strings.Join(source, " "), strings.Join(copied, " ")).Run()
		if err != nil || (stop != nil) != differs {
			t.Fatalf("seed %d: %v, %v\n%v\n%v", seed, stop, err, source, copied)
		}
	}
	if len(outcomes) != 2 {
		t.Fatalf("the generator misses an outcome: %v", outcomes)
	}
}
