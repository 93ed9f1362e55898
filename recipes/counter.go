package recipes

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/zkclient"
)

const (
	counterBytes = 8 // big-endian, as in Curator

	// After each conflict, an addition may pause a millisecond longer, up to this.
	maxConflictPause = 100 * time.Millisecond
)

// Count returns the value of the counter at path. A counter that does not exist is 0.
func (c *Client) Count(ctx context.Context, path string) (int64, error) {
	op := operation{name: "count", path: path}
	result, err := c.readLatest(ctx, op, zkclient.GetOp(path, false))
	if ignore(err, zk.ErrNoNode) != nil {
		return 0, err
	}
	value, err := decodeCounter(result.Data)
	return value, op.wrap(err)
}

// Add adds delta to the counter at path and returns the sum. It adds once even if the connection is lost
// meanwhile. After an error it has not added, unless the error matches [ErrOutcomeUnknown]. It shares a path
// with Curator's DistributedAtomicLong.
//
// During the call the counter has an ephemeral child, so the client needs the rights to create and delete it.
func (c *Client) Add(ctx context.Context, path string, delta int64) (sum int64, err error) {
	err = c.run(ctx, operation{name: "add", path: path}, func(s *session) error {
		// After a lost reply, the value does not tell who has written it. So the transaction also deletes a
		// ticket, which it can do only once.
		t, err := s.newUnorderedTicket(ctx, path, "add-")
		if err != nil {
			return err
		}
		defer t.discard()
		for pause := time.Millisecond; ; pause = min(pause+time.Millisecond, maxConflictPause) {
			sum, err = t.tryAdd(ctx, path, delta)
			switch {
			case errors.Is(err, zk.ErrNoNode):
				return errDeleted
			case !errors.Is(err, zk.ErrBadVersion):
				return err
			}
			clock.Sleep(ctx.Done(), rand.N(pause))
		}
	})
	return sum, err
}

// tryAdd returns zk.ErrBadVersion if another client has written the counter first.
func (t *ticket) tryAdd(ctx context.Context, counter string, delta int64) (int64, error) {
	s := t.session
	current, err := s.request(ctx, zkclient.GetOp(counter, false))
	if err == nil && len(current.Data) == 0 {
		err = s.do(ctx, func() error { return s.keepIfContainer(counter) })
	}
	if err != nil {
		return 0, err
	}
	value, err := decodeCounter(current.Data)
	if err != nil {
		return 0, err
	}
	sum := value + delta
	if (sum > value) != (delta > 0) {
		return 0, fmt.Errorf("the sum of %d and %d overflows 64 bits", value, delta)
	}
	data := binary.BigEndian.AppendUint64(nil, uint64(sum))
	if err := t.redeem(ctx, zkclient.SetOp(counter, data, current.Stat.Version)); err != nil {
		return 0, markUnknown(err)
	}
	return sum, nil
}

func decodeCounter(data []byte) (int64, error) {
	switch len(data) {
	case 0:
		return 0, nil
	case counterBytes:
		return int64(binary.BigEndian.Uint64(data)), nil
	}
	return 0, fmt.Errorf("the znode is not a counter: it has %d bytes, not %d", len(data), counterBytes)
}
