package node

import (
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/txn"
	"github.com/kalda/kalda/internal/kafka/coordinator"
	"github.com/kalda/kalda/internal/kafka/partition"
)

// transactions lends the coordinator to the broker, as groups does.
type transactions struct{ *coordinator.Transactions }

// Lead implements broker.Transactions.
func (t transactions) Lead(number, epoch int32, log partition.Leadership) {
	t.Transactions.Lead(number, epoch, log)
}

func (n *Node) buildTransactions() transactions {
	c := n.cfg
	cfg := coordinator.Config{
		LoadBuffer: c.Int("transaction.state.log.load.buffer.size"),
		MaxBatch:   c.Int("message.max.bytes"),
		Log:        n.logs.Named("transaction-coordinator"),
	}
	t := txn.Defaults()
	t.MaxTimeout = millis(c.Scope, "transaction.max.timeout.ms")
	t.AbortEvery = millis(c.Scope, "transaction.abort.timed.out.transaction.cleanup.interval.ms")
	t.ExpireEvery = millis(c.Scope, "transaction.remove.expired.transaction.cleanup.interval.ms")
	t.Expiration = millis(c.Scope, "transactional.id.expiration.ms")
	t.Level = func() int16 { return n.image.Load().Feature(meta.FeatureTransaction) }
	return transactions{coordinator.NewTransactions(cfg, t)}
}
