package access

import (
	"context"
	"crypto/sha256"
	"net/netip"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/transport/perclient"
)

// A wrong password keeps a slot of its sender and one of its address for failureDelay, which limits the rate
// of guesses. An address has more slots than a sender, because the users behind a proxy share it. The slots
// of the whole node are held only while a hash is computed.
const (
	checksPerSender  = 4
	checksPerAddress = 32
	checksPerNode    = 4
	failureDelay     = 200 * time.Millisecond
)

// sender is a user name as it arrives from one address.
type sender struct {
	address netip.Addr
	name    string
}

type attempt struct {
	sender
	password [sha256.Size]byte
}

// passwordChecks schedules the checks of passwords so that a wrong one delays only its sender.
type passwordChecks struct {
	senders   *perclient.Slots[sender]
	addresses *perclient.Slots[netip.Addr]
	node      chan struct{}
	delayed   sync.Map // the set of wrong attempts whose requests are in their failureDelay
}

func newPasswordChecks() *passwordChecks {
	return &passwordChecks{
		senders:   perclient.New[sender](checksPerSender),
		addresses: perclient.New[netip.Addr](checksPerAddress),
		node:      make(chan struct{}, checksPerNode),
	}
}

// run returns the result of verify, or nil if ctx ends first.
//
// Repeating a password that has just been refused is no new guess, so it is delayed without a slot. The
// requests of an application with an outdated password therefore do not pile up and fill the listener.
func (c *passwordChecks) run(ctx context.Context, from sender, password string, verify func() *User) *User {
	if !c.senders.Acquire(ctx, from) {
		return nil
	}
	tried := attempt{from, sha256.Sum256([]byte(password))}
	user, isRepeated := c.check(ctx, tried, verify)
	c.senders.Release(from)
	if isRepeated {
		time.Sleep(failureDelay)
	}
	return user
}

// check verifies an attempt, and delays it if it is a new wrong one.
func (c *passwordChecks) check(ctx context.Context, a attempt, verify func() *User) (_ *User, repeated bool) {
	if _, repeated = c.delayed.Load(a); repeated {
		return nil, true
	}
	if !c.addresses.Acquire(ctx, a.address) {
		return nil, false
	}
	defer c.addresses.Release(a.address)
	if user := c.compute(verify); user != nil {
		return user, false
	}
	if _, repeated = c.delayed.LoadOrStore(a, nil); repeated {
		return nil, true
	}
	time.Sleep(failureDelay)
	c.delayed.Delete(a)
	return nil, false
}

func (c *passwordChecks) compute(verify func() *User) *User {
	c.node <- struct{}{}
	defer func() { <-c.node }()
	return verify()
}
