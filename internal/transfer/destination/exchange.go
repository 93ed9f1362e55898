package destination

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/nullable"
	"github.com/kalda/kalda/internal/format/tags"
)

// maxRequestBytes bounds the batches in one request, unless a single batch is larger.
const maxRequestBytes = 4 << 20

// exchange is one partition's part of a conditional append and of its response.
type exchange struct {
	Target
	state         tags.MirrorState // that the topic must have
	end, logStart int64
	records       []byte
	result        *Result

	unsent       []byte // the batches for later requests
	repeatsStart bool   // This request follows the last batches, only to move the log start.
}

// appendRequest hides a Produce request's type from the client, which would replace the acks with its own,
// and so make it an ordinary write.
type appendRequest struct{ *kmsg.ProduceRequest }

func newAppendRequest() appendRequest {
	return appendRequest{&kmsg.ProduceRequest{Acks: tags.ConditionalAcks, TimeoutMillis: brokerTimeoutMs}}
}

// MaxVersion implements kmsg.Request.
func (appendRequest) MaxVersion() int16 { return tags.MaxConditionalVersion }

// exchangeAll sends each exchange to its partition's leader, and again if that may help. The condition makes
// a repetition harmless.
func (w *Writer) exchangeAll(ctx context.Context, all []*exchange) {
	pending := slices.Clone(all)
	_ = retry(ctx, func() error { // The results hold the errors.
		var sending sync.WaitGroup
		for leader, led := range w.groupByLeader(ctx, pending) {
			sending.Go(func() { sendAll(ctx, w.client.Broker(int(leader)), led) })
		}
		sending.Wait()
		pending = slices.DeleteFunc(pending, func(x *exchange) bool {
			err := x.result.Err
			return err == nil || Permanent(err) || errors.Is(err, ErrEndMoved) || errors.Is(err, ErrUploading)
		})
		var err error
		for _, x := range pending {
			w.forgetLayout(x.Partition.Topic)
			err = x.result.Err
		}
		return err
	})
}

// groupByLeader fails the exchanges whose partitions have no leader.
func (w *Writer) groupByLeader(ctx context.Context, all []*exchange) map[int32][]*exchange {
	names := make([]string, len(all))
	for i, x := range all {
		names[i] = x.Partition.Topic
	}
	layouts := w.cachedLayouts(ctx, names)
	groups := map[int32][]*exchange{}
	for _, x := range all {
		switch l, i := layouts[x.Partition.Topic], int(x.Partition.Partition); {
		case l.err != nil:
			x.result.Err = l.err
		case i < 0 || i >= len(l.leaders) || l.leaders[i] < 0:
			x.result.Err = fmt.Errorf("the destination's partition has no leader: %w", kerr.LeaderNotAvailable)
		default:
			groups[l.leaders[i]] = append(groups[l.leaders[i]], x)
		}
	}
	return groups
}

// sendAll sends bounded requests to one broker, until one gets no response.
func sendAll(ctx context.Context, broker kmsg.Requestor, all []*exchange) {
	var err error
	for _, run := range chunkBy(all, maxRequestBytes, func(x *exchange) int { return len(x.records) }) {
		if err == nil {
			err = send(ctx, broker, run)
		}
		for _, x := range run {
			x.result.Err = cmp.Or(err, x.result.Err)
		}
	}
}

func send(ctx context.Context, broker kmsg.Requestor, run []*exchange) error {
	req := newAppendRequest()
	for i, x := range run {
		if i == 0 || x.Partition.Topic != run[i-1].Partition.Topic || x.Source != run[i-1].Source {
			t := kmsg.ProduceRequestTopic{Topic: x.Partition.Topic}
			tags.SetExpectedMirror(&t.UnknownTags, tags.MirrorSetting{State: x.state, Source: x.Source})
			req.Topics = append(req.Topics, t)
		}
		p := kmsg.ProduceRequestTopicPartition{Partition: x.Partition.Partition, Records: x.records}
		tags.Condition{End: x.end, LeaderEpoch: tags.Unchecked, LogStart: x.logStart}.Set(&p.UnknownTags)
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, p)
	}
	resp, err := call[*kmsg.ProduceResponse](ctx, broker, req)
	if err != nil {
		return err
	}
	var answers []kmsg.ProduceResponseTopicPartition // Kalda answers in the request's order.
	for _, t := range resp.Topics {
		answers = append(answers, t.Partitions...)
	}
	if len(answers) != len(run) {
		return errNoAnswer
	}
	for i, x := range run {
		x.result.Err = x.read(&answers[i])
	}
	return nil
}

// read stores the status in a broker's answer, and returns its error.
func (x *exchange) read(answer *kmsg.ProduceResponseTopicPartition) error {
	code := kerr.Code(answer.ErrorCode)
	if code == kerr.ThrottlingQuotaExceeded {
		return ErrUploading
	}
	s, compared := tags.GetPartitionStatus(&answer.UnknownTags)
	isVerdict := code == kerr.None || code == kerr.OffsetOutOfRange || code == kerr.PolicyViolation
	if !compared || !isVerdict {
		return cmp.Or(brokerError(answer.ErrorCode, answer.ErrorMessage), ErrOldBroker)
	}
	*x.result = Result{
		State: s.State, LogStart: s.LogStart, End: s.End, HighWatermark: s.HighWatermark,
		OpenTransactions: s.OpenTransactions,
	}
	switch {
	case code == kerr.None:
		return nil
	case code == kerr.OffsetOutOfRange:
		return fmt.Errorf("%w: at %d, not at %d", ErrEndMoved, s.End, x.end)
	case s.OtherSource && s.State != tags.NoMirror:
		return fmt.Errorf("%w: %s", ErrOtherSource, nullable.ValueOr(answer.ErrorMessage, ""))
	}
	return stateError(s.State)
}

// stateError is the error for a topic that has this state instead of the expected one.
func stateError(actual tags.MirrorState) error {
	switch actual {
	case tags.NoMirror:
		return ErrNotMirror
	case tags.MirrorSealed:
		return ErrSealed
	case tags.Mirroring:
		return errNotSealed
	}
	return errBrokerBehind
}
