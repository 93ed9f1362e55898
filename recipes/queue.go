package recipes

import (
	"cmp"
	"context"
	"errors"
	"path"
	"strings"

	"github.com/go-zookeeper/zk"

	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/zkclient"
)

// The znodes below a queue's path.
const (
	itemsDir     = "/items"     // persistent sequential znodes that hold the data
	producersDir = "/producers" // a ticket for each Put in progress
	consumersDir = "/consumers" // a lock, whose holder alone watches for an item and claims it
	claimsDir    = "/claims"    // a ticket for each item in progress, labelled with the item's name
	itemPrefix   = "item-"
	offerPrefix  = "qn-" // Curator's consumers ignore other names.
)

// maxQueueItems bounds the listing that every Take reads. Concurrent producers can each exceed it by one.
const maxQueueItems = 10_000

// Put appends an item to the queue at path. The item is stored once even if the connection is lost meanwhile.
// After an error it is not stored, unless the error matches [ErrOutcomeUnknown].
func (c *Client) Put(ctx context.Context, path string, data []byte) error {
	return c.put(ctx, path, itemPrefix, data)
}

// Offer is [Client.Put] for a queue that is shared with a SimpleDistributedQueue of Curator at path/items.
// Its consumers take only the items of Offer, whereas [Client.Take] takes all. Take hides an item from them
// until it is released or the client is closed. If the session expires, only Take delivers that item again.
//
// To hide an item, a consumer needs the rights to create items, to write its own znodes, and to administer
// items with a digest ACL. Otherwise Curator can take the item too, and [Item.Ack] then returns
// [zk.ErrNoNode].
func (c *Client) Offer(ctx context.Context, path string, data []byte) error {
	return c.put(ctx, path, offerPrefix, data)
}

func (c *Client) put(ctx context.Context, path, prefix string, data []byte) error {
	op := operation{name: "put", path: path, data: data}
	if err := op.check(); err != nil {
		return op.wrap(err)
	}
	// A producer counts no tickets. With run, it would wait for the removal of its last one.
	return op.wrap(c.inSession(ctx, func(s *session) error {
		if err := s.retry(ctx, func() error { return s.prepareQueue(ctx, path) }); err != nil {
			return err
		}
		// After a lost reply, looking for the item would prove nothing: it may have been consumed. So the
		// transaction also stamps a ticket, which it can do only once.
		t, err := s.newTicket(ctx, path+producersDir, "put-", nil)
		if err != nil {
			return err
		}
		defer t.discard()
		item := c.createOp(path+itemsDir+"/"+prefix, data, jute.FlagPersistentSequential)
		err = t.stamp(ctx, item)
		if errors.Is(err, zk.ErrNoNode) {
			return errDeleted // The empty queue has just been removed, so start again.
		}
		return markUnknown(err)
	}))
}

// prepareQueue creates the parent of the items, or checks that it has room for one more.
func (s *session) prepareQueue(ctx context.Context, queue string) error {
	s.creating.Add(1)
	defer s.creating.Add(-1)
	defer s.client.used.add(usedDir{path: queue + producersDir, isLine: true}) // No ticket may follow.
	items := queue + itemsDir
	stat, err := s.stat(ctx, items)
	switch {
	case errors.Is(err, zk.ErrNoNode):
		return s.createParents(ctx, items)
	case err != nil:
		return err
	case stat.NumChildren >= maxQueueItems:
		return ErrQueueFull
	}
	return nil
}

// Item is a queue item that a consumer has claimed. If its lease is released or lost, the item returns to its
// place in the queue, so every item is processed at least once.
type Item struct {
	*Lease
	Data []byte

	path    string
	created jute.Zxid // of the znode at path
}

// Take waits for the oldest unclaimed item of the queue at path and claims it. Consumers are served in the
// order of their arrival. Call [Item.Ack] when the item has been processed.
func (c *Client) Take(ctx context.Context, path string) (*Item, error) {
	var item *Item
	err := c.run(ctx, operation{name: "take", path: path}, func(s *session) error {
		turn, err := s.contend(ctx, contender{path: path + consumersDir, label: labelLock})
		if err != nil {
			return err
		}
		defer turn.discard()
		name, err := s.awaitUnclaimed(ctx, path)
		if err == nil {
			item, err = s.claim(ctx, turn, path, name)
		}
		if isAny(err, zk.ErrNoNode, zk.ErrBadVersion) {
			return errDeleted // Another client has just taken or changed the item, so start again.
		}
		return err
	})
	return item, err
}

func (s *session) awaitUnclaimed(ctx context.Context, queue string) (name string, err error) {
	err = s.watchUntil(ctx, func(w *watcher) (_ bool, err error) {
		name, err = firstUnclaimed(ctx, w, queue)
		return name != "", err
	})
	return name, err
}

// firstUnclaimed reads the claims before the items. In the other order an item that is acknowledged in
// between would look unclaimed.
func firstUnclaimed(ctx context.Context, w *watcher, queue string) (string, error) {
	claims, err := w.readOrExpect(ctx, queue+claimsDir, watchChildren)
	if ignore(err, zk.ErrNoNode) != nil {
		return "", err
	}
	items, err := w.readOrExpect(ctx, queue+itemsDir, watchChildren)
	if err != nil {
		return "", ignore(err, zk.ErrNoNode)
	}
	current := claims.Children
	if claims.Stat.Czxid < items.Stat.Czxid {
		if current, err = w.session.claimsSince(ctx, queue, current, items.Stat.Czxid); err != nil {
			return "", err
		}
	}
	claimed := map[string]bool{}
	for _, claim := range current {
		prefix, _ := splitSequence(claim)
		_, number := splitSequence(strings.TrimSuffix(prefix, "-"))
		claimed[number] = true
	}
	for _, name := range inSequence(items.Children) {
		if _, number := splitSequence(name); !claimed[number] {
			return name, nil
		}
	}
	return "", nil
}

// claimsSince leaves out the claims that are older than the parent of the items. Their items were purged, and
// their numbers are those of new items now.
func (s *session) claimsSince(
	ctx context.Context, queue string, claims []string, since jute.Zxid,
) (current []string, err error) {
	reads := make([]zkclient.Op, len(claims))
	for i, name := range claims {
		reads[i] = zkclient.ExistsOp(queue+claimsDir+"/"+name, false)
	}
	answers, err := s.requestAll(ctx, reads...)
	for i := range answers {
		if answers[i].Err != nil || answers[i].Stat.Czxid > since {
			current = append(current, claims[i])
		}
	}
	return current, err
}

func (s *session) claim(ctx context.Context, turn *ticket, queue, name string) (_ *Item, err error) {
	item := &Item{path: queue + itemsDir + "/" + name}
	znode, err := s.request(ctx, zkclient.GetOp(item.path, false))
	if err != nil {
		return nil, err
	}
	item.Data, item.created = znode.Data, znode.Stat.Czxid
	t, err := s.newTicket(ctx, queue+claimsDir, name+"-", nil)
	if err != nil {
		return nil, err
	}
	err = s.retry(ctx, func() error {
		// After a purge, another consumer may have had the turn, and have read the claims before this one.
		if _, err := s.stat(ctx, turn.path); ignore(err, zk.ErrNoAuth) != nil {
			return err
		}
		if err := item.checkSame(ctx, s); err != nil { // The claim must be for the item that was read.
			return err
		}
		return item.hideFromCurator(ctx, t, &znode.Stat)
	})
	if err != nil {
		_ = t.remove(ctx) // It continues in the background if ctx has ended.
		return nil, err
	}
	if item.Lease, err = newLease(ctx, t); err != nil {
		return nil, err
	}
	return item, nil
}

// Ack removes the item from the queue and ends its lease. After an error the item may be delivered again. If
// somebody else has deleted the item, as by purging the queue, the error matches [zk.ErrNoNode]. ctx may
// derive from [Lease.Context].
func (i *Item) Ack(ctx context.Context) error {
	op := operation{name: "acknowledge", path: path.Dir(path.Dir(i.path))}
	repeated := i.acknowledged.Swap(true)
	cause := context.Cause(i.ctx)
	if repeated || errors.Is(cause, context.Canceled) {
		return op.wrap(cmp.Or(i.lost(), errors.New("the item was already acknowledged or released")))
	}
	defer i.ticket.discard()
	if cause != nil {
		return op.wrap(cause)
	}
	// Unlike a release, the transaction leaves nothing for a next holder, so the lease can end after it.
	defer i.end(nil)
	err := i.delete(ctx)
	if errors.Is(err, context.Canceled) {
		err = cmp.Or(i.lost(), err)
	}
	return op.wrap(markUnknown(err))
}

// delete deletes the item, its claim and its pin in one transaction.
func (i *Item) delete(ctx context.Context) error {
	claim, s := i.ticket, i.ticket.session
	err := s.retry(ctx, func() error { return s.keepQueueIfWritten(ctx, path.Dir(i.path)) })
	if ignore(err, zk.ErrNoAuth) != nil {
		return err
	}
	if err := i.pin(ctx, claim); err != nil {
		return err
	}
	deletes := []zkclient.Op{zkclient.DeleteOp(claim.path, AnyVersion), zkclient.DeleteOp(i.path, AnyVersion)}
	pin := claim.pin.Load()
	if pin != nil {
		deletes = append(deletes, zkclient.DeleteOp(pin.path, AnyVersion))
		if claim.undo.Load() == nil {
			defer pin.discard() // A concurrent Release may have deleted the claim before it got the pin.
		}
	}
	attempted := false
	err = s.retry(ctx, func() error {
		err := i.checkSame(ctx, s)
		switch {
		case err == nil:
			attempted = true
			_, err = s.send(ctx, zkclient.MultiOp(deletes...))
		case attempted && errors.Is(err, zk.ErrNoNode):
			// If the claim is gone too while the session is alive, an earlier attempt has deleted both.
			if claimErr := s.checkWithQuorum(ctx, claim.path); claimErr != nil {
				return ignore(claimErr, zk.ErrNoNode)
			}
		}
		return err
	})
	claim.isAbsent.Store(err == nil)
	if pin != nil {
		pin.isAbsent.Store(err == nil)
	}
	return err
}
