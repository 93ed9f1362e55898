package broker

import (
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/txn"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/re2"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// serveListTransactions lists the transactional ids that this node coordinates.
func (b *Broker) serveListTransactions(r *wire.Request, req *kmsg.ListTransactionsRequest) {
	client := b.permissions(r)
	resp := kmsg.NewPtrListTransactionsResponse()
	in, unknown, code := toListInput(req)
	if code != kerr.None {
		resp.ErrorCode = int16(code)
		r.Reply(resp)
		return
	}
	in.At = b.cfg.Now()
	b.cfg.Transactions.SubmitToAll(in, false, func(outs []txn.Output) {
		for _, out := range outs {
			l := out.(*txn.ListReply)
			if l.Code != kerr.None {
				// Fail the whole request, because the client would mistake a partial list for a complete one.
				resp.ErrorCode, resp.TransactionStates = int16(l.Code), nil
				r.Reply(resp)
				return
			}
			for _, x := range l.IDs {
				if !client.AllowsForAPI(acl.TransactionalID, x.ID) {
					continue
				}
				resp.TransactionStates = append(resp.TransactionStates, kmsg.ListTransactionsResponseTransactionState{
					TransactionalID: x.ID, ProducerID: x.ProducerID, TransactionState: x.Status.String(),
				})
			}
		}
		resp.UnknownStateFilters = unknown
		r.Reply(resp)
	})
}

// toListInput converts the request to the coordinator's input. unknown holds the state filters that are not
// the name of a transaction state, and so match nothing.
func toListInput(req *kmsg.ListTransactionsRequest) (in *txn.List, unknown []string, code kerr.Code) {
	minMillis := min(max(req.DurationFilterMillis, -1), math.MaxInt64/int64(time.Millisecond))
	in = &txn.List{LongerThan: time.Duration(minMillis) * time.Millisecond}
	if len(req.StateFilters) > 0 {
		in.States = []record.TxnStatus{}
	}
	for _, name := range req.StateFilters {
		if s, ok := record.ParseTxnStatus(name); ok {
			in.States = append(in.States, s)
		} else if !slices.Contains(unknown, name) {
			unknown = append(unknown, name)
		}
	}
	if len(req.ProducerIDFilters) > 0 {
		in.ProducerIDs = req.ProducerIDFilters
	}
	if p := req.TransactionalIDPattern; p != nil && *p != "" {
		re, err := re2.CompileLimited(*p)
		if err != nil {
			return nil, nil, kerr.InvalidRegularExpression
		}
		in.Match = re.MatchString
	}
	return in, unknown, kerr.None
}
