//go:build linux

package main

import (
	"context"
	"fmt"
	"time"

	"github.com/kalda/kalda/bench/slow"
)

// limit describes the best that any server could do in a row, or returns "" if no delay bounds it. The
// capacity is that of the row's link.
type limit func(row, slow.Capacity) string

func (b *benchmark) noteLimit(ctx context.Context, r row) (err error) {
	if r.limit == nil {
		return nil
	}
	var link slow.Capacity
	if r.conditions.RoundTrip > 0 && r.bulk {
		if link, err = b.machine.Capacity(ctx, r.conditions.RoundTrip); err != nil {
			return err
		}
	}
	if text := r.limit(r, link); text != "" {
		b.results.Note("%s: limit: %s", r.name, text)
	}
	return nil
}

// commitTime is the least time for a replicated write. The replicas can sync at the same time.
func (r *row) commitTime() time.Duration {
	if r.durability == "" {
		return r.conditions.RoundTrip
	}
	return r.conditions.RoundTrip + r.conditions.Sync
}

func writeLimit(r row, _ slow.Capacity) string {
	if !r.delayed {
		return ""
	}
	return fmt.Sprintf("%v, for one round trip, and one sync if writes are synced", r.commitTime())
}

// transactionLimit counts the steps before a producer's next transaction can begin. The writes are the added
// partitions, the records, the decision, the markers and the completion.
func transactionLimit(r row, _ slow.Capacity) string {
	if !r.delayed {
		return ""
	}
	return fmt.Sprintf("%v, for the protocol's five replicated writes and two calls between brokers in a row",
		5*r.commitTime()+2*r.conditions.RoundTrip)
}

func consumeLimit(r row, _ slow.Capacity) string {
	if r.conditions.RoundTrip == 0 {
		return ""
	}
	batches := consumeFetchBytes / len(encodeBatch(consumeBatchRecords, randomValue(1024)))
	return fmt.Sprintf("%.0f records/s, for the client's one fetch of each partition in a round trip",
		float64(loadPartitions*batches*consumeBatchRecords)/r.conditions.RoundTrip.Seconds())
}

func (p produceLoad) limit(r row, link slow.Capacity) string {
	if r.commitTime() == 0 {
		return ""
	}
	text := fmt.Sprintf("the load allows %.0f records/s a leader",
		float64(p.conns*p.inFlight*p.records)/r.commitTime().Seconds())
	if r.conditions.RoundTrip > 0 {
		text += fmt.Sprint("; each record of 1 KiB crosses the link twice; ", link)
	}
	return text
}

func copyLimit(r row, link slow.Capacity) string {
	if r.conditions.RoundTrip == 0 {
		return ""
	}
	return link.String()
}

func silenceLimit(row, slow.Capacity) string {
	return "the timeout that tells a silent node from a slow one, and then one write to the metadata log"
}
