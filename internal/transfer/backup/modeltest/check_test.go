//go:build long

package modeltest

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/internal/transfer/source"
)

func (x *restored) failf(format string, args ...any) {
	x.t.Helper()
	x.t.Fatalf("%s\nbase %s, until %v\nproblems: %q\nnotices: %q",
		fmt.Sprintf(format, args...), x.base.id, x.options.Until.UTC(), x.problems, x.notices)
}

func (x *restored) check() {
	refused := x.checkRefusals()
	for name := range refused {
		x.checkAdvice(name)
	}
	if refused[ledger] { // Only the ledger tells which transactions the other topics must have.
		x.counts["excused: the topics with transactions are not compared, because the ledger is refused"]++
		for partition := range partitions {
			if !refused[scratch] {
				x.checkPartition(scratch, partition, nil)
			}
		}
		return
	}
	committed := x.checkTransactions()
	for _, name := range []string{ledger, table, events, scratch} {
		if refused[name] {
			continue
		}
		for partition := range partitions {
			x.checkPartition(name, partition, committed)
		}
	}
	if !refused[input] {
		x.checkPosition(committed)
	}
	x.checkSettings()
}

func (x *restored) needsFaultyBackup() bool {
	return slices.ContainsFunc(x.later, func(p *point) bool { return !p.verifies })
}

// checkAdvice demands that a refusal leads to the base, whose own restore has been compared with the model.
func (x *restored) checkAdvice(name string) {
	advice := fmt.Sprintf("delete topic %s%s and run this with --backup %s", x.options.Prefix, name, x.base.id)
	if !strings.Contains(strings.Join(x.notices, "\n"), advice) {
		x.failf("wrong refusal: it does not say %q", advice)
	}
}

// checkRefusals returns the topics that have a problem. The model must know a reason for each.
func (x *restored) checkRefusals() map[string]bool {
	refused := map[string]bool{}
	for _, problem := range x.problems {
		isAbout := func(name, cause string) bool {
			return strings.Contains(problem, name+"-") && strings.Contains(problem, cause)
		}
		topics := []string{input, ledger, table, events, scratch}
		named := slices.IndexFunc(topics, func(name string) bool {
			return isAbout(name, "stopped") || strings.Contains(problem, "not whole: topic "+name+":")
		})
		var name, reason string
		switch {
		case isAbout(table, "compaction") && x.mayLackValues():
			name, reason = table, "compaction before the next backup"
		case isAbout(events, "deleted") && x.hasGap():
			name, reason = events, "deletion before the next backup"
		case isAbout(events, "clock") && x.hasFastClock():
			name, reason = events, "a fast clock after the base"
		case named >= 0 && x.needsFaultyBackup():
			name, reason = topics[named], "a later backup that does not verify"
		default:
			x.failf("wrong refusal: %s", problem)
		}
		refused[name] = true
		x.counts["excused: a partition is refused for "+reason]++
	}
	return refused
}

// isAdded reports whether a record precedes the time limit, and the base may lack it or its marker.
func (x *restored) isAdded(r record) bool {
	return len(x.later) > 0 && r.settled.After(x.base.before.time) && !r.began.After(x.window.latest)
}

func (x *restored) last() snapshot { return x.later[len(x.later)-1].after }

func (x *restored) mayLackValues() bool {
	return x.topics[table].hasRecord(func(_ int, r record, later []record) bool {
		return x.isAdded(r) && r.mayBeCompacted(later, x.last().time)
	})
}

// hasGap also counts records from after the time limit, because nothing dates them once they are deleted.
func (x *restored) hasGap() bool {
	return len(x.later) > 0 && x.topics[events].hasRecord(func(partition int, r record, _ []record) bool {
		return r.settled.After(x.base.before.time) && r.offset < x.last().starts[events][partition]
	})
}

func (x *restored) hasFastClock() bool {
	return x.topics[events].hasRecord(func(_ int, r record, _ []record) bool { return r.fastClock && x.isAdded(r) })
}

// checkTransactions returns those that one partition has. All others must agree with it.
func (x *restored) checkTransactions() map[*write]bool {
	records, _ := x.read(ledger, 0)
	committed := map[*write]bool{}
	for _, w := range x.transactions {
		committed[w] = slices.ContainsFunc(records, func(r record) bool { return r.value == w.value })
		if committed[w] && !x.window.allows(w) {
			x.failf("wrong transaction: %s was committed later", w.value)
		}
		// A refused partition can take its transactions with it.
		if !committed[w] && x.window.requires(w) && len(x.problems) == 0 {
			x.failf("wrong transaction: %s is missing", w.value)
		}
	}
	return committed
}

// topicAtLimit returns the last topic of a name that a backup has seen, and that was in use by the limit.
func (x *restored) topicAtLimit(name string) *topic {
	t := x.base.after.topics[name]
	for _, p := range x.later {
		if next := p.after.topics[name]; next.hasRecord(func(_ int, r record, _ []record) bool { return x.isAdded(r) }) {
			t = next
		}
	}
	return t
}

func (x *restored) checkPartition(name string, partition int, committed map[*write]bool) {
	records, start := x.read(name, partition)
	if start < x.base.before.starts[name][partition] || start > x.base.after.starts[name][partition] {
		x.failf("wrong log start: %s-%d has %d, want %d", name, partition, start, x.base.after.starts[name][partition])
	}
	got := state{}
	for _, r := range records {
		got.apply(r, name == table)
	}
	t := x.topicAtLimit(name)
	log := slices.DeleteFunc(slices.Clone(t.logs[partition]), func(r record) bool {
		return r.offset < start || !x.window.allows(r.write) || r.transactional && !committed[r.write]
	})
	matches := func(want state) bool { return maps.Equal(got, want) }
	exact := states(log, name == table, func(r record) bool { return r.transactional || x.window.requires(r.write) })
	if !slices.ContainsFunc(exact, matches) {
		reason := x.reasonToEndEarly(name, t)
		sinceBase := states(log, name == table, func(r record) bool { return !x.isAdded(r) })
		if reason == "" || !slices.ContainsFunc(sinceBase, matches) {
			x.failf("wrong records: %s-%d has\n%v, want one of\n%v", name, partition, got, exact)
		}
		x.counts["excused: a partition ends between the base and the time, with a note that it was "+reason]++
		return
	}
	x.counts["partitions compared"]++
	x.counts["records compared"] += len(got)
	x.countIf(start > 0, "partitions with a log start")
	x.countIf(name == table && len(records) < len(log), "partitions that were compacted")
	x.countIf(slices.ContainsFunc(log, x.isAdded), "partitions with records after the base")
}

func (r *run) countIf(condition bool, name string) {
	if condition {
		r.counts[name]++
	}
}

// reasonToEndEarly says why no backup may hold a topic's last records before the limit. It returns "" unless
// the model and the restore's notes agree on that.
func (x *restored) reasonToEndEarly(name string, t *topic) string {
	notes := strings.Join(x.notices, "\n")
	switch {
	case name == table && x.mayLackValues() && strings.Contains(notes, name+" was compacted"):
		return "compacted"
	case len(x.later) > 0 && x.last().topics[name] != t && strings.Contains(notes, name+" was deleted"):
		return "deleted"
	}
	return ""
}

func (x *restored) checkPosition(committed map[*write]bool) {
	offsets, err := kadm.NewClient(x.restorer).FetchOffsets(x.t.Context(), group)
	x.must(err)
	position, found := offsets.Lookup(x.options.Prefix+input, 0)
	if !found || position.At < x.base.before.position {
		x.failf("wrong position: %+v, want at least %d", position, x.base.before.position)
	}
	for _, w := range x.transactions[:position.At] {
		if !committed[w] {
			x.failf("wrong position: %d skips the work of transaction %s", position.At, w.value)
		}
	}
}

func (x *restored) checkSettings() {
	name := x.options.Prefix + table
	settings, err := source.Settings(x.t.Context(), x.restorer, []string{name})
	x.must(err)
	for _, key := range []string{"cleanup.policy", "delete.retention.ms"} {
		if got, want := settings[name].Overrides[key], x.base.after.settings[key]; got != want {
			x.failf("wrong setting: %s=%s, want %s", key, got, want)
		}
	}
}
