package recipes

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/go-zookeeper/zk"

	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/zkclient"
)

// sequenceDigits is the length of the number that ZooKeeper appends to the name of a sequential znode.
const sequenceDigits = 10

// ticket is an ephemeral sequential znode: a contender's place in line. As in Curator, its name is
// _c_UUID-LABEL and the sequence number. The UUID finds it again if the reply to its creation is lost.
type ticket struct {
	session *session
	flags   int32
	path    string
	discard context.CancelFunc // has the znode deleted in the background
	wanted  context.Context    // ends with discard
	deleted chan struct{}      // closed when the deletion has finished
	err     error              // why it failed

	undo atomic.Pointer[zkclient.Op] // if set, is sent before the znode is deleted
}

// newTicket creates a ticket below dir.
func (s *session) newTicket(ctx context.Context, dir, label string, data []byte) (*ticket, error) {
	return s.issueTicket(ctx, dir, "_c_"+newUUID()+"-"+label, data, jute.FlagEphemeralSequential)
}

// newUnorderedTicket creates a ticket without a sequence number, named LABEL and a UUID. So dir does not
// become a container, and never runs out of numbers.
func (s *session) newUnorderedTicket(ctx context.Context, dir, label string) (*ticket, error) {
	return s.issueTicket(ctx, dir, label+newUUID(), nil, jute.FlagEphemeral)
}

// issueTicket has one goroutine create and later delete the znode, whether or not the caller still waits, so
// that it is never left without an owner.
func (s *session) issueTicket(
	ctx context.Context, dir, name string, data []byte, flags int32,
) (*ticket, error) {
	wanted, discard := context.WithCancel(s.ctx)
	t := &ticket{session: s, flags: flags, discard: discard, wanted: wanted, deleted: make(chan struct{})}
	created, data := make(chan error, 1), bytes.Clone(data)
	s.tickets.Store(t, dir)
	go func() {
		defer close(t.deleted)
		created <- t.create(ctx, dir+"/"+name, data)
		<-wanted.Done()
		if undo := t.undo.Load(); undo != nil {
			_, _ = s.request(s.ctx, *undo) // It is refused if there is nothing to undo.
		}
		if t.path != "" {
			t.err = s.retry(s.ctx, func() error { return s.deleteIfExists(t.path) })
			s.forgetEphemeral(t.path, usedDir{path: dir, isLine: flags == jute.FlagEphemeralSequential})
		}
		if s.ctx.Err() == nil { // Otherwise undoTickets needs it.
			s.tickets.Delete(t)
		}
	}()
	var err error
	select {
	case err = <-created:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		discard()
		return nil, err
	}
	return t, nil
}

// create sets t.path if the znode was created. After ctx has ended it only finds out whether it was.
func (t *ticket) create(ctx context.Context, prefix string, data []byte) error {
	s, attempted := t.session, false
	err := s.retry(s.ctx, func() (err error) {
		if attempted {
			if t.path, err = s.findByPrefix(prefix); t.path != "" || err != nil {
				return err
			}
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		attempted = true
		t.path, err = s.createEphemeral(prefix, data, t.flags)
		return err
	})
	// The server's counter has 32 bits. Numbers from its maximum onwards repeat or are negative.
	if n := strings.TrimPrefix(t.path, prefix); err == nil && (n == "2147483647" || strings.HasPrefix(n, "-")) {
		return fmt.Errorf("the sequence numbers of %s are used up; delete that znode", path.Dir(prefix))
	}
	return err
}

func (s *session) findByPrefix(prefix string) (string, error) {
	dir := path.Dir(prefix)
	listing, err := s.send(zkclient.ChildrenOp(dir, false))
	for _, name := range listing.Children {
		if found := dir + "/" + name; strings.HasPrefix(found, prefix) {
			return found, nil
		}
	}
	return "", ignore(err, zk.ErrNoNode)
}

// remove discards the ticket and waits until its znode is deleted or ctx ends.
func (t *ticket) remove(ctx context.Context) error {
	t.discard()
	select {
	case <-t.deleted:
		return t.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// awaitDiscarded waits until the session's discarded tickets below dir are deleted. A barrier would otherwise
// count a caller twice that has given up and called again.
func (s *session) awaitDiscarded(ctx context.Context, dir string) error {
	for key, parent := range s.tickets.Range {
		t := key.(*ticket)
		if parent != dir || t.wanted.Err() == nil {
			continue
		}
		select {
		case <-t.deleted:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// undoTickets makes one attempt at the undo of each ticket that a closed client has left.
func (s *session) undoTickets() {
	var ops []zkclient.Op
	for key := range s.tickets.Range {
		if undo := key.(*ticket).undo.Load(); undo != nil {
			ops = append(ops, *undo)
		}
	}
	s.conn.Pipeline(context.Background(), ops)
}

// redeem applies op exactly once, in a transaction that also deletes the ticket.
func (t *ticket) redeem(ctx context.Context, op zkclient.Op) error {
	attempts := 0
	return t.session.do(ctx, func() error {
		attempts++
		result, err := t.session.send(zkclient.MultiOp(zkclient.DeleteOp(t.path, AnyVersion), op))
		if attempts > 1 && refusedStep(result.Err) == 0 && errors.Is(err, zk.ErrNoNode) {
			return nil // The session is alive, so it was an earlier attempt that deleted the ticket.
		}
		return err
	})
}

func newUUID() string {
	var b [16]byte
	rand.Read(b[:])
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

// splitSequence splits a name before its sequence number. The number is empty if the name has none.
func splitSequence(name string) (prefix, number string) {
	at := len(name) - sequenceDigits
	if at < 0 || strings.Trim(name[at:], "0123456789") != "" {
		return name, ""
	}
	return name[:at], name[at:]
}

// sequentialChildren lists the sequential znodes below dir in the order of their creation.
func (s *session) sequentialChildren(ctx context.Context, dir string) ([]string, error) {
	names, err := s.children(ctx, dir)
	return inSequence(names), err
}

// inSequence keeps the names of sequential znodes, and sorts them in the order of their creation.
func inSequence(names []string) []string {
	number := func(name string) string {
		_, n := splitSequence(name)
		return n
	}
	names = slices.DeleteFunc(names, func(name string) bool { return number(name) == "" })
	slices.SortFunc(names, func(a, b string) int { return strings.Compare(number(a), number(b)) })
	return names
}
