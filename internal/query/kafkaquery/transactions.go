package kafkaquery

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
)

// maxTransactions bounds the transactions that one coordinator is asked to describe.
const maxTransactions = 10_000

var openStates = []string{"Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence"}

// Transaction is a transaction that has begun and is not complete.
type Transaction struct {
	kmsg.DescribeTransactionsResponseTransactionState
	Coordinator meta.NodeID
}

// OpenTransactions returns the open transactions, oldest first, with the ids and topics that the user may
// describe. The node asks under its own identity, because brokers do not serve these APIs for a user.
func (c *Cluster) OpenTransactions(ctx context.Context) ([]Transaction, error) {
	var all []Transaction
	var mu sync.Mutex
	itself := func(id meta.NodeID) meta.NodeID { return id }
	err := scatter(c.unfencedBrokers(), itself, func(id meta.NodeID, _ []meta.NodeID) error {
		ids, listErr := c.listOpenTransactions(ctx, id)
		if len(ids) == 0 {
			return listErr
		}
		found, err := c.describeTransactions(ctx, id, ids)
		mu.Lock()
		defer mu.Unlock()
		all = append(all, found...)
		return cmp.Or(err, listErr)
	})
	slices.SortFunc(all, func(a, b Transaction) int {
		byStart := cmp.Compare(a.StartTimestamp, b.StartTimestamp)
		return cmp.Or(byStart, cmp.Compare(a.TransactionalID, b.TransactionalID))
	})
	return all, err
}

func (c *Cluster) listOpenTransactions(ctx context.Context, broker meta.NodeID) (ids []string, err error) {
	req := kmsg.NewPtrListTransactionsRequest()
	req.StateFilters = openStates
	resp, err := req.RequestWith(ctx, c.pool.node.broker(broker))
	if err != nil {
		return nil, err
	}
	for _, t := range resp.TransactionStates {
		if c.lists(acl.TransactionalID, t.TransactionalID) {
			ids = append(ids, t.TransactionalID)
		}
	}
	if len(ids) > maxTransactions {
		return ids[:maxTransactions], fmt.Errorf("only %d of %d transactions are shown", maxTransactions, len(ids))
	}
	return ids, kerr.FromWire(resp.ErrorCode)
}

func (c *Cluster) describeTransactions(
	ctx context.Context, broker meta.NodeID, ids []string,
) (open []Transaction, err error) {
	req := &kmsg.DescribeTransactionsRequest{TransactionalIDs: ids}
	resp, err := req.RequestWith(ctx, c.pool.node.broker(broker))
	if err != nil {
		return nil, err
	}
	isHidden := func(t kmsg.DescribeTransactionsResponseTransactionStateTopic) bool {
		return !c.lists(acl.Topic, t.Topic)
	}
	for _, t := range resp.TransactionStates {
		switch {
		case t.ErrorCode != 0:
			err = kerr.FromWire(t.ErrorCode)
		case slices.Contains(openStates, t.State): // It may have ended since it was listed.
			t.Topics = slices.DeleteFunc(t.Topics, isHidden)
			open = append(open, Transaction{t, broker})
		}
	}
	return open, err
}
