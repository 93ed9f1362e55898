package cut

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/format/ident"
)

const (
	maxNamedProducers  = 100
	maxNamedPartitions = 8
	// maxEnds bounds the pairs of a producer and a partition that Ends remembers.
	maxEnds = 1 << 20
)

// Doubt names a transaction that may be committed in only some of its partitions.
type Doubt struct {
	Producer int64 // its id in the source
	// Offsets has, for each partition where the transaction was seen, one of its offsets or else -1.
	Offsets map[ident.TopicPartition]int64
}

// Doubts collects the Offsets of each Doubt, by producer.
type Doubts map[int64]map[ident.TopicPartition]int64

// Add notes a place of a producer's last transaction.
func (d Doubts) Add(producer int64, p ident.TopicPartition, offset int64) {
	if d[producer] == nil {
		d[producer] = map[ident.TopicPartition]int64{}
	}
	d[producer][p] = offset
}

// Sorted returns the doubts by producer.
func (d Doubts) Sorted() (all []Doubt) {
	for producer, offsets := range d {
		all = append(all, Doubt{producer, offsets})
	}
	slices.SortFunc(all, func(a, b Doubt) int { return cmp.Compare(a.Producer, b.Producer) })
	return all
}

// Describe returns a bounded number of lines for the operator.
func Describe(doubts []Doubt) (lines []string) {
	for i, d := range doubts {
		if i == maxNamedProducers {
			return append(lines, fmt.Sprintf("the last transactions of %d more producers may be torn", len(doubts)-i))
		}
		lines = append(lines, fmt.Sprintf("the last transactions of producer %d may be torn (committed in only some of their partitions); see %s", d.Producer, d.places()))
	}
	return lines
}

func (d Doubt) places() string {
	var places []string
	for i, p := range slices.SortedFunc(maps.Keys(d.Offsets), ident.TopicPartition.Compare) {
		if i == maxNamedPartitions {
			places = append(places, fmt.Sprintf("and %d more", len(d.Offsets)-i))
			break
		}
		switch offset := d.Offsets[p]; {
		case p.Partition < 0: // The restore leaves this partition out.
			places = append(places, "topic "+p.Topic)
		case offset >= 0:
			places = append(places, fmt.Sprintf("%v at offset %d", p, offset))
		default:
			places = append(places, fmt.Sprintf("the end of %v", p))
		}
	}
	return strings.Join(places, ", ")
}

// writer is one producer in one partition.
type writer struct {
	producer  int64
	partition ident.TopicPartition
}

// Ends finds the transactions at risk in a copy without a cut. Those are the open ones, and those that were
// committed during the copying, of which another partition may have nothing at all.
type Ends struct {
	sinceMs int64
	atRisk  map[writer]int64
}

// NewEnds returns the Ends of a copy that has all records from before a time.
func NewEnds(sinceMs int64) *Ends { return &Ends{sinceMs: sinceMs, atRisk: map[writer]int64{}} }

// Add takes a partition's next batches.
func (e *Ends) Add(p ident.TopicPartition, batches []byte) {
	for v := range views(batches) {
		w := writer{v.ProducerID(), p}
		switch {
		case !v.Transactional():
		case v.Control() && v.MaxTimestamp() < e.sinceMs:
			delete(e.atRisk, w)
		case len(e.atRisk) < maxEnds:
			e.atRisk[w] = int64(v.BaseOffset())
		}
	}
}

// Doubts returns the transactions at risk.
func (e *Ends) Doubts() []Doubt {
	doubts := Doubts{}
	for w, offset := range e.atRisk {
		doubts.Add(w.producer, w.partition, offset)
	}
	return doubts.Sorted()
}
