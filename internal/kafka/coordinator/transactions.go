package coordinator

import (
	"context"
	"time"

	"github.com/kalda/kalda/internal/core/txn"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/obs"
)

// Outbox performs the transaction coordinator's calls to other parts of the cluster. Its methods block for at
// most half a second, and call done at most once, on any goroutine.
type Outbox interface {
	// WriteMarkers writes the transaction markers to all partitions that m names, and then calls done. It keeps
	// trying, and gives up without calling done if ctx ends or a partition knows a higher coordinator epoch.
	WriteMarkers(ctx context.Context, m *txn.Markers, coordinatorEpoch int32, done func(*txn.MarkersDone))
	// NewProducerID allocates a producer id.
	NewProducerID(done func(id int64, code kerr.Code))
}

// Transactions is the transaction coordinator, which runs over __transaction_state.
type Transactions struct {
	Runtime[txn.Input, txn.Output]
	Metrics *Metrics
	outbox  Outbox

	TimedOut, ExpiredIDs obs.Counter
}

// NewTransactions returns the transaction coordinator. SetOutbox must be called before the first Lead.
func NewTransactions(cfg Config, txns txn.Config) *Transactions {
	cfg.Topic, cfg.BaseSequence, cfg.Codec = "__transaction_state", -1, batch.None
	cfg.applyDefaults()
	txns.Warn = cfg.Log.Warn
	t := &Transactions{}
	r := newRuntime(cfg, func(s *shard[txn.Input, txn.Output]) Core[txn.Input, txn.Output] {
		return &txnCore{txn.New(txns), t.outbox, s}
	})
	r.classify = classifyTxnInput
	t.Runtime, t.Metrics = r, &r.Metrics
	txns.OnTimeout = func(id string, producerID int64, timeout time.Duration) {
		r.rateLimitedLog.Warn("aborting a transaction that has timed out, and fencing its producer",
			"transactionalId", obs.Clip(id), "producerId", producerID,
			"transaction.timeout.ms", timeout.Milliseconds())
		t.TimedOut.Inc()
	}
	txns.OnExpiry = func(id string) {
		t.ExpiredIDs.Inc()
		r.rateLimitedLog.Info("deleting a transactional id that was unused for transactional.id.expiration.ms",
			"transactionalId", obs.Clip(id))
	}
	return t
}

// classifyTxnInput returns the requestKind of a request. ListTransactions and DescribeTransactions are
// answered even during a stall, because Apache Kafka answers them from the state that its coordinator has
// loaded or committed. AddPartitionsToTxn is a multiShardWrite, because partition leaders combine the
// transactions of several shards in one such request.
func classifyTxnInput(in txn.Input) requestKind {
	switch in.(type) {
	case *txn.List, *txn.Describe:
		return listOrDescribeRead
	case *txn.AddPartitions:
		return multiShardWrite
	}
	return ordinaryRequest
}

// SetOutbox sets the Outbox that writes markers and allocates producer ids.
func (t *Transactions) SetOutbox(out Outbox) { t.outbox = out }

// txnCore adapts txn.Core to the Core interface, and passes the core's markers and requests for producer ids
// to the Outbox.
type txnCore struct {
	*txn.Core
	outbox Outbox
	shard  *shard[txn.Input, txn.Output]
}

func (c *txnCore) Drain() Effects[txn.Output] {
	e := c.Core.Drain()
	out := Effects[txn.Output]{Append: e.Append}
	for _, at := range e.Splits {
		out.Splits = append(out.Splits, Split{Records: at.Records, AfterCommit: at.Send, Mark: at.Mark})
	}
	for i := range e.Send {
		m := &e.Send[i]
		out.AfterCommit = append(out.AfterCommit, func() {
			c.outbox.WriteMarkers(c.shard.epochCtx, m, c.shard.epoch,
				func(done *txn.MarkersDone) { c.shard.submitResult(done) })
		})
	}
	for _, id := range e.NeedProducerID {
		c.outbox.NewProducerID(func(producer int64, code kerr.Code) {
			c.shard.submitResult(&txn.ProducerIDAllocated{ID: id, ProducerID: producer, Code: code})
		})
	}
	for _, r := range e.Replies {
		out.Replies = append(out.Replies, Reply[txn.Output](r))
	}
	return out
}
