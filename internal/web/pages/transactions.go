package pages

import (
	"context"
	"time"

	"github.com/kalda/kalda/internal/query/kafkaquery"
)

// maxTopicsInRow bounds the topics that are named for one transaction.
const maxTopicsInRow = 10

type transactionList struct {
	Transactions []transactionRow
	Pager        pager
}

type transactionRow struct {
	kafkaquery.Transaction
	Age, Timeout time.Duration
	MoreTopics   int
}

var transactionColumns = columns[transactionRow]{
	"id":    by(func(t transactionRow) string { return t.TransactionalID }),
	"state": by(func(t transactionRow) string { return t.State }),
	"age":   by(func(t transactionRow) time.Duration { return t.Age }),
}

func transactionsPage(ctx context.Context, r *request) (any, error) {
	open, err := r.cluster.OpenTransactions(ctx)
	r.warn(err)
	var rows []transactionRow
	for _, t := range open {
		matches := r.matches(t.TransactionalID)
		for _, topic := range t.Topics {
			matches = matches || r.matches(topic.Topic)
		}
		if matches {
			rows = append(rows, newTransactionRow(t, r.Now))
		}
	}
	transactionColumns.sort(r, rows)
	var list transactionList
	list.Transactions, list.Pager = paginate(r, "page", rows)
	return &list, nil
}

func newTransactionRow(t kafkaquery.Transaction, now time.Time) transactionRow {
	row := transactionRow{
		Transaction: t, Age: kafkaquery.Unknown, Timeout: time.Duration(t.TimeoutMillis) * time.Millisecond,
	}
	if t.StartTimestamp > 0 {
		row.Age = max(0, now.Sub(time.UnixMilli(t.StartTimestamp)))
	}
	if len(t.Topics) > maxTopicsInRow {
		row.Topics, row.MoreTopics = t.Topics[:maxTopicsInRow], len(t.Topics)-maxTopicsInRow
	}
	return row
}
