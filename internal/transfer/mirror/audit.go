package mirror

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/transfer/source"
)

const (
	auditCopies task = "check the copies for missed tombstones"

	// nearlyCurrent is how far behind a copy may be for its audit. Further back, it would meet more gaps.
	nearlyCurrent = 10 * time.Second
)

// needsAudit reports whether the copy has passed gaps that may have held tombstones, and has caught up since.
func (p *partition) needsAudit() bool {
	isNear := !p.firstCopy && time.Since(time.UnixMilli(p.position.CaughtUpMs)) < nearlyCurrent
	hasCaughtUp := isNear || p.position.Offset >= p.sourceEnd
	return p.assigned && p.confirmed && p.position.Unverified > 0 && hasCaughtUp
}

// auditAll audits one partition after the other, while the copying goes on.
func (c *copier) auditAll(ctx context.Context) (failure error) {
	c.mu.Lock()
	due := slices.DeleteFunc(c.partitions(), func(p *partition) bool { return !p.needsAudit() })
	c.mu.Unlock()
	for _, p := range due {
		if err := c.audit(ctx, p); err != nil {
			failure = err
		}
	}
	return failure
}

func (c *copier) audit(ctx context.Context, p *partition) error {
	c.mu.Lock()
	reached := p.position.Offset
	c.mu.Unlock()
	var read int64
	count := func(bytes int, _ time.Time) {
		c.mu.Lock()
		defer c.mu.Unlock()
		read += int64(bytes)
		p.auditedBytes = max(p.auditedBytes, read)
	}
	throttle := func(bytes int, sent time.Time) {
		count(bytes, sent)
		c.reader.Throttle(ctx, bytes, sent)
	}
	audit := mirror.Audit{
		Source:        source.WholeLog(ctx, c.from, p.Partition, throttle),
		Copy:          source.WholeLog(ctx, c.to, p.Partition, count),
		ProducerShift: tags.ProducerIDShift,
	}
	stop, err := audit.Run()
	if stop != nil { // A cleaner that overtakes the audit can feign a difference.
		stop, err = audit.Run()
	}
	if err != nil {
		return fmt.Errorf("%s: %w", p.Partition, err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	p.auditedBytes = 0
	if c.find(p.Partition) == p {
		c.reader.OnAudited(p.Partition, reached, stop)
		c.pollReader()
	}
	return nil
}

// unverified names the partitions whose audit is due.
func unverified(topics []*topic) (names []string) {
	for _, p := range partitionsOf(topics) {
		if p.position.Unverified > 0 && p.stop == nil {
			names = append(names, p.Partition.String())
		}
	}
	return names
}

// noteUnverified tells a failover's operator about the copies whose audit was still due.
func (s *session) noteUnverified(topics []*topic) {
	if names := unverified(topics); len(names) > 0 {
		s.noticef("Deleted keys may remain in %s, which the mirror had yet to check for missed tombstones.", abbreviate(names))
	}
}
