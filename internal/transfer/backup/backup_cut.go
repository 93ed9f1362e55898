package backup

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/core/cut"
	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/format/printable"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/transfer/source"
)

const (
	// maxWindows bounds the attempts at a cut.
	maxWindows = 4
	// clockSkew is by how much a marker's timestamp may be behind the backup's clock.
	clockSkew = time.Minute
)

var (
	errStandby       = errors.New("a standby's partitions are copied independently")
	errClusterFailed = errors.New("the cluster failed near the end of the backup")
)

// transactionWatch follows the transactions in all that a backup copies.
type transactionWatch struct {
	wasIdle bool            // The base has no open or undone transaction.
	topics  map[string]bool // those that have gained transactional batches
	ends    *cut.Ends
	window  *cut.Window // nil until the rounds have ended
}

func newTransactionWatch(base *backupfile.Manifest) *transactionWatch {
	return &transactionWatch{
		wasIdle: len(base.Topics) == 0 || base.Cut == backupfile.CutIdle,
		topics:  map[string]bool{},
		ends:    cut.NewEnds(time.Now().Add(-clockSkew).UnixMilli()),
	}
}

func (w *transactionWatch) onFetched(f source.Fetched) {
	if cut.HasTransactions(f.Batches) {
		w.topics[f.Partition.Topic] = true
		w.ends.Add(f.Partition, f.Batches)
	}
	if w.window != nil {
		w.window.OnBatches(f.Partition, f.Batches, f.From, f.Next.Offset)
	}
}

// cutTransactions ends a backup so that each transaction restores whole or not at all, or else names those
// that may not. It sends no request if no transaction has been under way since the base.
func (b *backupRun) cutTransactions(ctx context.Context) error {
	if b.transactions.wasIdle && len(b.transactions.topics) == 0 {
		b.manifest.Cut = backupfile.CutIdle
		return nil
	}
	for _, p := range b.copies {
		p.entry.Undone = nil
	}
	if slices.ContainsFunc(b.copies, b.isTransactionalStandby) {
		b.reportNoCut(errStandby)
		return nil
	}
	failure := errClusterFailed
	for attempt := 1; !b.isFinal; attempt++ {
		failure = b.runWindow(ctx)
		if err := b.finishRound(ctx); err != nil || failure == nil {
			return err
		}
		if attempt == maxWindows {
			break
		}
		// A round waits for new leaders, and finds the topics that were created or deleted.
		if err := b.copyNextRound(ctx); err != nil {
			return err
		}
	}
	b.reportNoCut(failure)
	return nil
}

func (b *backupRun) isTransactionalStandby(p *partitionCopy) bool {
	return b.transactions.topics[p.Partition.Topic] && p.Settings.Overrides[tags.MirrorKey] != ""
}

func (b *backupRun) reportNoCut(cause error) {
	doubts := b.transactions.ends.Doubts()
	if len(doubts) > 0 {
		b.omit(b.repo.Notice, "the backup does not end between transactions, and groups may repeat work: %v", cause)
	}
	b.reportDoubts(doubts)
}

func (b *backupRun) reportDoubts(doubts []cut.Doubt) {
	for _, line := range cut.Describe(doubts) {
		b.omit(b.repo.Notice, "%s", line)
	}
}

// addFaultsOfStuck marks the topics of the transactions that are known to be torn.
func (w *windowRun) addFaultsOfStuck(doubts []cut.Doubt) {
	for _, d := range doubts {
		for name := range d.Offsets {
			if t := w.manifest.Topic(name.Topic); t != nil && w.stuck[d.Producer] {
				t.AddFault(backupfile.CauseTransaction, "a transaction was still being committed after --timeout")
			}
		}
	}
}

// record enters a window's outcome in the manifest.
func (w *windowRun) record(o cut.Outcome) {
	for name, p := range w.records {
		p.entry.Undone = o.Undone[name]
	}
	w.recordPositions(o)
	w.reportDoubts(o.Doubts)

	hasStops := slices.ContainsFunc(w.copies, func(p *partitionCopy) bool { return p.entry.Stop != nil })
	isUnselected := func(t backupfile.Topic) bool { return t.Unselected }
	keepsOldTopics := slices.ContainsFunc(w.manifest.Topics, isUnselected)
	switch {
	case hasStops && len(w.transactions.topics) > 0:
		w.omit(w.repo.Notice, "transactions that wrote to a partition after it stopped may be torn")
	case hasStops || len(o.Doubts) > 0:
	case o.Idle && (w.transactions.wasIdle || !keepsOldTopics):
		w.manifest.Cut = backupfile.CutIdle
	default:
		w.manifest.Cut = backupfile.CutProved
	}
}

// recordPositions replaces the last round's positions by those of the cut.
func (w *windowRun) recordPositions(o cut.Outcome) {
	hasPositions := false
	set := func(key cut.Key, position backupfile.Position) {
		if p := w.records[key.Partition]; p != nil && position.Offset >= 0 {
			p.groups[key.Group] = position
			hasPositions = true
		}
	}
	for _, g := range w.groups {
		for _, offset := range g.Offsets {
			position := backupfile.Position{Offset: offset.Offset, Metadata: []byte(offset.Metadata)}
			set(cut.Key{Group: g.Name, Partition: offset.Partition}, position)
		}
	}
	for key, position := range o.Positions {
		set(key, position)
	}
	for _, group := range o.Repeating {
		w.omit(w.repo.Notice, "group %s may repeat its last transactions", printable.Name(group))
	}
	if _, active := w.window.Partitions(); w.inexact != nil && hasPositions && len(active) > 0 {
		w.omit(w.repo.Notice, "positions are older than the records, so an exactly-once application may repeat its last transactions: %v", w.inexact)
	}
}
