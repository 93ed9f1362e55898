package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/test/cluster/history"
)

func TestLedgerNamesEachFault(t *testing.T) {
	const last = minLedgerRecords - 1
	var l *Ledger
	var log []history.Record // In its two partitions, record n+2 follows record n.
	older := history.Record{Partition: "t-1", Value: "older"}
	for _, c := range []struct {
		name string
		harm func()
		want string
	}{
		{"none", func() {}, "<nil>"},
		{"an older record", func() { log = slices.Insert(log, 0, older) }, "<nil>"},
		{"a loss", func() { log = slices.Delete(log, 4, 5) }, "1 lost records, such as: 4 at t-0@2"},
		{"a lost tail", func() { log = log[:last] }, "1 lost"},
		{"a duplicate", func() { log = append(log, log[last]); log[last+1].Offset++ }, "1 duplicated"},
		{"a second read", func() { log = append(log, log[last]) }, "1 duplicated"},
		{"a swap", func() { log[0].Value, log[2].Value = log[2].Value, log[0].Value }, "1 reordered"},
		{"a late read", func() { log[0], log[2] = log[2], log[0] }, "1 reordered"},
		{"a gap", func() { log[last].Offset++ }, "99 is at t-1@57, but at t-1@56"},
		{"another partition", func() { log[last].Partition = "t-0" }, "99 is at t-0@56, but at t-1@56"},
		{"damaged padding", func() { log[0].Value = "0" }, "1 records that nobody sent"},
		{"a failed write", func() { l.failures.Promise()(nil, errors.New("refused")) }, "refused"},
		{"too few writes", func() { l.written, log = l.written[:2], log[:2] }, "only 2 records"},
	} {
		l = &Ledger{topic: "t", recordSize: 10, starts: []int64{0, 7}}
		for range minLedgerRecords {
			l.nextRecord()
		}
		log = slices.Clone(l.written)
		c.harm()
		if err := l.check(log); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", c.name, err, c.want)
		}
	}
}
