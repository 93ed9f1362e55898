//go:build long

package node

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/disk/vfs/vfstest"
)

// What a group gives up goes to its dead-letter topic as from Apache 4.4, with the record or without.
func TestLetters_AsApache(t *testing.T) {
	r := mustBoot(t, vfs.NewMem(), "group.share.min.record.lock.duration.ms=1000",
		"group.share.record.lock.duration.ms=1000", "group.share.delivery.count.limit=2")
	defer r.end()
	topic := r.shared(5)
	if err := r.create("dlq.s", 1, takesThem, "true"); err != nil {
		t.Fatal(err)
	}
	must(t, r.configure(32, "g", letterTopic, "dlq.s"))
	a := r.sharer("a", topic)
	a.expect(9, soon, "0-4*1")
	if err := a.tell(0, 4, 3, 2, 3, 1, 0); err != nil {
		t.Fatal(err)
	}
	r.expectLetters("dlq.s", 0, letter(`""=""`, 0, 1, refused), letter(`""=""`, 2, 1, refused))
	must(t, r.configure(32, "g", letterCopy, "true"))
	a.expect(9, soon, "1-1*2") // and it keeps it for too long
	r.expectLetters("dlq.s", 0, letter(`""=""`, 0, 1, refused), letter(`""=""`, 2, 1, refused),
		letter(`""="x"`, 1, 2, tooMany))
	await(t, "all to be done with", func() bool {
		return r.readShare(topic, 0, 0) == "NONE 1 1 1-1:4*2 2-2:4*1 3-3:2*1 4-4:4*1"
	})
	r.n.register(nil) // as it does where it listens for HTTP
	var text bytes.Buffer
	if err := r.n.reg.Write(&text); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		`sharegroupmetrics_recordacknowledgements_total{ackType="Accept"} 1`,
		`sharegroupmetrics_recordacknowledgements_total{ackType="Reject"} 2`,
		`sharegroupmetrics_deadletterqueuerecordcount_total{group="g"} 3`,
		`sharegroupmetrics_deadletterqueuefailedproducerequests_total{group="g"} 0`,
		`sharegroupmetrics_requesttopicpartitionsfetchratio_sum{group="g"} 200`,
		`sharepartitionmetrics_acquisitionlocktimeout_total{group="g",partition="0",topic="s"} 1`,
		`sharepartitionmetrics_inflightbatchmessagecount_sum{group="g",partition="0",topic="s"} 6`,
		`share_coordinator_metrics_num_partitions{state="failed"} 0`,
		`brokertopicmetrics_totalsharefetchrequests_total 2`,
	} {
		if !strings.Contains(text.String(), "kafka_server_"+want+"\n") {
			t.Errorf("no %s in\n%s", want, lines(text.String(), "share"))
		}
	}
}

// A node that is killed at any file operation has in the end a letter about every record that it let a member
// refuse.
func TestLetters_KilledAnywhere(t *testing.T) {
	const records = 12
	killed := func(halt int) (gone []int64, ops int, disk *vfs.Mem) {
		disk = emptyDisk(t)
		f := vfstest.NewFaults(disk)
		r := mustBoot(t, f, shareKeys...)
		m := r.sharer("a", r.shared(records))
		if err := r.create("dlq.s", 1, takesThem, "true"); err != nil {
			t.Fatal(err)
		}
		must(t, r.configure(32, "g", letterTopic, "dlq.s"))
		before := f.Ops()
		if halt > 0 {
			f.HaltAfter(halt)
		}
		for at := range int64(records) {
			if _, _, err := m.fetch(1, soon); err != nil || m.tell(at, at, 3) != nil {
				break
			}
			gone = append(gone, at)
		}
		ops = f.Ops() - before
		r.kill(f)
		return gone, ops, disk.AfterKill()
	}
	_, total, _ := killed(0)
	step := max(total/(8*thorough()), 1)
	for halt := 1; halt < total; halt += step {
		gone, _, disk := killed(halt)
		r := mustBoot(t, disk, shareKeys...)
		m := r.sharer("b", r.topicID("s"))
		await(t, "a letter about each", func() bool {
			// The first fetch after the share partition's state has been loaded resumes its dead letters.
			if _, _, err := m.fetch(1, time.Millisecond); err != nil {
				t.Fatal(err)
			}
			all := strings.Join(r.letters("dlq.s", 0), "\n")
			return !slices.ContainsFunc(gone, func(at int64) bool {
				return !strings.Contains(all, fmt.Sprintf(" offset:%d ", at))
			})
		})
		if err := r.end(); err != nil {
			t.Fatal(err)
		}
	}
}
