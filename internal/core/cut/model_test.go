package cut

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/record"
)

var (
	positionsLog = ident.TopicPartition{Topic: OffsetsTopic}
	dataLogs     = []ident.TopicPartition{{Topic: "a"}, {Topic: "b"}, {Topic: "c"}, {Topic: "d"}}
	allLogs      = append(slices.Clone(dataLogs), positionsLog)
)

// transaction is the truth that a cut must infer.
type transaction struct {
	producer int64
	epoch    int16
	aborted  bool
	// unwritten and unmarked are the partitions of its remaining batches and markers.
	unwritten, unmarked []ident.TopicPartition
	firsts, markers     map[ident.TopicPartition]int64

	key      Key // zero unless it commits a position
	position int64
}

type entry struct {
	bytes []byte
	ms    int64
	of    *transaction
}

// model is a cluster in which producers read, write and commit, one batch or marker at a time.
type model struct {
	*rand.Rand
	t            *testing.T
	oldClients   bool // They keep their epoch from one transaction to the next.
	pace         int  // the most steps between two observations
	nowMs        int64
	logs         map[ident.TopicPartition][]entry
	current      [3]*transaction // by producer
	transactions []*transaction
	positions    map[Key]int64
}

func newModel(t *testing.T, seed uint64) *model {
	m := &model{
		Rand: rand.New(rand.NewPCG(seed, 0)), t: t,
		logs: map[ident.TopicPartition][]entry{}, positions: map[Key]int64{},
	}
	m.oldClients, m.pace = m.IntN(2) == 0, 1+m.IntN(6)
	return m
}

func (m *model) pass() { m.run(m.IntN(m.pace + 1)) }

func (m *model) run(steps int) {
	for range steps {
		m.nowMs += m.Int64N(3)
		producer := m.IntN(len(m.current))
		switch x := m.current[producer]; {
		case x == nil || len(x.unwritten)+len(x.unmarked) == 0:
			m.current[producer] = m.begin(producer)
		case len(x.unwritten) > 0:
			m.writeBatch(x)
		default:
			m.writeMarker(x)
		}
	}
}

func (m *model) begin(producer int) *transaction {
	x := &transaction{
		producer: int64(producer), aborted: m.IntN(6) == 0,
		firsts: map[ident.TopicPartition]int64{}, markers: map[ident.TopicPartition]int64{},
	}
	if previous := m.current[producer]; previous != nil && !m.oldClients {
		x.epoch = previous.epoch + 1
	}
	for range 1 + m.IntN(4) {
		x.unwritten = append(x.unwritten, dataLogs[m.IntN(len(dataLogs))])
	}
	// An input can move to another producer once its position is committed.
	key := Key{"g", dataLogs[m.IntN(len(dataLogs))]}
	holdsKey := func(other *transaction) bool {
		return other != nil && other.key == key && !other.hasMarker(positionsLog)
	}
	if m.IntN(3) > 0 && !slices.ContainsFunc(m.current[:], holdsKey) {
		x.key, x.position = key, m.lastStable(key.Partition)
		x.unwritten = append(x.unwritten, positionsLog)
	}
	m.transactions = append(m.transactions, x)
	return x
}

func (m *model) writeBatch(x *transaction) {
	p := x.unwritten[0]
	x.unwritten = x.unwritten[1:]
	if !slices.Contains(x.unmarked, p) {
		x.firsts[p] = m.end(p)
		x.unmarked = slices.Insert(x.unmarked, m.IntN(len(x.unmarked)+1), p)
	}
	key := record.GroupKey{Kind: record.KindOffsetCommit, Group: x.key.Group, Topic: x.key.Partition.Topic}
	value := record.OffsetValue{Offset: x.position}
	m.append(p, x, batch.Meta{ProducerEpoch: x.epoch}, batch.Record{Key: key.Encode(), Value: value.Encode()})
}

func (m *model) writeMarker(x *transaction) {
	p := x.unmarked[0]
	x.unmarked, x.markers[p] = x.unmarked[1:], m.end(p)
	meta, kind := batch.Meta{Control: true, ProducerEpoch: x.epoch}, record.ControlCommit
	if !m.oldClients {
		meta.ProducerEpoch++
	}
	if x.aborted {
		kind = record.ControlAbort
	} else if p == positionsLog {
		m.positions[x.key] = x.position
	}
	m.append(p, x, meta, batch.Record{Key: record.ControlKey(kind)})
}

func (m *model) append(p ident.TopicPartition, x *transaction, meta batch.Meta, r batch.Record) {
	meta.BaseOffset, meta.BaseTimestamp = batch.Offset(m.end(p)), m.nowMs
	meta.ProducerID, meta.Transactional = x.producer, true
	bytes, err := batch.Build(nil, meta, []batch.Record{r})
	if err != nil {
		m.t.Fatal(err)
	}
	m.logs[p] = append(m.logs[p], entry{bytes, m.nowMs, x})
}

func (x *transaction) hasMarker(p ident.TopicPartition) bool {
	_, has := x.markers[p]
	return has
}

func (m *model) end(p ident.TopicPartition) int64 { return int64(len(m.logs[p])) }

func (m *model) openIn(p ident.TopicPartition) (open []*transaction) {
	for _, x := range m.current {
		if x != nil && slices.Contains(x.unmarked, p) {
			open = append(open, x)
		}
	}
	return open
}

func (m *model) lastStable(p ident.TopicPartition) int64 {
	offset := m.end(p)
	for _, x := range m.openIn(p) {
		offset = min(offset, x.firsts[p])
	}
	return offset
}

func (m *model) batches(p ident.TopicPartition, from, to int64) (all []byte) {
	for _, e := range m.logs[p][from:to] {
		all = append(all, e.bytes...)
	}
	return all
}

// watermarks reads each partition at another time.
func (m *model) watermarks(partitions []ident.TopicPartition) map[ident.TopicPartition]int64 {
	found := map[ident.TopicPartition]int64{}
	for _, i := range m.Perm(len(partitions)) {
		m.pass()
		found[partitions[i]] = m.end(partitions[i])
	}
	return found
}

// restore returns the transactions that a consumer sees. Unless their producers are named, it checks that
// they are whole, and the first of their producers.
func (m *model) restore(ends map[ident.TopicPartition]int64, d Decision) map[*transaction]bool {
	parts := map[*transaction]int{}
	for _, p := range dataLogs {
		for v := range views(Undo(m.batches(p, 0, ends[p]), d.Undone[p])) {
			if err := batch.Verify(v); err != nil {
				m.t.Fatal(err)
			}
			if commitKey(v) != nil {
				parts[m.logs[p][v.BaseOffset()].of]++
			}
		}
	}
	kept, hasEnded := map[*transaction]bool{}, map[int64]bool{}
	for _, x := range m.transactions {
		kept[x] = parts[x] > 0
		if x.aborted || slices.ContainsFunc(d.Doubts, func(d Doubt) bool { return d.Producer == x.producer }) {
			continue
		}
		written := maps.Clone(x.firsts)
		delete(written, positionsLog)
		if kept[x] && (parts[x] < len(written) || hasEnded[x.producer]) {
			m.t.Fatalf("torn or out of order: %+v\nends %v, %+v", x, ends, d)
		}
		hasEnded[x.producer] = !kept[x]
	}
	return kept
}

func forSeeds(t *testing.T, test func(*model)) {
	for seed := range 500 {
		if !t.Run(strconv.Itoa(seed), func(t *testing.T) { test(newModel(t, uint64(seed))) }) {
			t.FailNow()
		}
	}
}
