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

	turnsDir            = "/_recipes_turns" // a lock below the counter, while it is contended
	conflictsBeforeLine = 6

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
// During the call the counter has children, so the client needs the rights to create and delete them. Calls
// that keep conflicting take turns. A client that dies meanwhile delays the others until its session expires.
func (c *Client) Add(ctx context.Context, path string, delta int64) (sum int64, err error) {
	err = c.run(ctx, operation{name: "add", path: path}, func(s *session) error {
		// After a lost reply, the value does not tell who has written it. So the transaction also deletes a
		// ticket, which it can do only once.
		t, err := s.newUnorderedTicket(ctx, path, "add-")
		if err != nil {
			return err
		}
		defer t.discard()
		sum, err = t.add(ctx, path, delta)
		if errors.Is(err, zk.ErrNoNode) {
			return errDeleted
		}
		return err
	})
	return sum, err
}

// add competes with the other additions, until one of them keeps losing, as that of a distant client does.
// That one stands in line, and the others follow while there is a line. The line only gives each its turn:
// the counter's version is what keeps the sum right.
func (t *ticket) add(ctx context.Context, counter string, delta int64) (int64, error) {
	s := t.session
	reads := []zkclient.Op{zkclient.GetOp(counter, false), zkclient.ExistsOp(counter+turnsDir, false)}
	for conflicts := 1; conflicts <= conflictsBeforeLine; conflicts++ {
		answers, err := s.requestAll(ctx, reads...)
		if err != nil {
			return 0, err
		}
		current, line := &answers[0], &answers[1]
		if line.Stat.NumChildren > 0 {
			break
		}
		sum, err := t.tryAdd(ctx, counter, current, delta)
		if !errors.Is(err, zk.ErrBadVersion) {
			return sum, err
		}
		pauseAfter(ctx, conflicts)
	}
	return t.addInTurn(ctx, counter, delta)
}

func (t *ticket) addInTurn(ctx context.Context, counter string, delta int64) (int64, error) {
	s, line := t.session, counter+turnsDir
	turn, err := s.contend(ctx, contender{path: line, label: labelLock})
	if ignore(err, zk.ErrNoAuth) != nil { // A client that the line's ACL shuts out goes on competing.
		return 0, err
	}
	if turn != nil {
		defer func() {
			_ = turn.remove(ctx)
			_, _ = s.request(ctx, zkclient.DeleteOp(line, AnyVersion)) // It is refused while others wait.
		}()
	}
	for conflicts := 1; ; conflicts++ { // Curator's additions ignore the line.
		current, err := s.request(ctx, zkclient.GetOp(counter, false))
		if err != nil {
			return 0, err
		}
		sum, err := t.tryAdd(ctx, counter, &current, delta)
		if !errors.Is(err, zk.ErrBadVersion) {
			return sum, err
		}
		pauseAfter(ctx, conflicts)
	}
}

func pauseAfter(ctx context.Context, conflicts int) {
	clock.Sleep(ctx.Done(), rand.N(min(time.Duration(conflicts)*time.Millisecond, maxConflictPause)))
}

// tryAdd returns zk.ErrBadVersion if another client has written the counter since current was read.
func (t *ticket) tryAdd(
	ctx context.Context, counter string, current *zkclient.Result, delta int64,
) (int64, error) {
	s, err := t.session, current.Err
	if err == nil && len(current.Data) == 0 {
		err = s.retry(ctx, func() error { return s.keepIfContainer(ctx, counter) })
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
