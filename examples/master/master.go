package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"
)

// master is one of several processes that agree on who leads.
type master struct {
	servers []string
	path    string // where they meet
	name    string
	timeout time.Duration
	tell    func(string) // is told of each change
	dial    zk.Dialer    // nil: TCP

	pause time.Duration // before the next session
	why   string        // the last one ended, as it was told
}

// How long a master waits before it starts over: shortly at first, then twice as long each time that it got no
// place in line.
const (
	shortestPause = 100 * time.Millisecond
	longestPause  = time.Second
)

// run takes part until the context ends. A session that has expired, and the place in line with it, is
// replaced by a new one.
func (m *master) run(ctx context.Context) error {
	m.pause = shortestPause
	for ctx.Err() == nil {
		if err := m.session(ctx); err != nil {
			m.explain(err)
			select {
			case <-ctx.Done():
			case <-time.After(m.pause):
			}
			m.pause = min(2*m.pause, longestPause)
		}
	}
	return nil
}

// explain tells why a session is over, but not again and again while nothing changes.
func (m *master) explain(err error) {
	why := fmt.Sprintf("%s starts over: %v", m.name, err)
	if errors.Is(err, zk.ErrNoServer) {
		why = fmt.Sprintf("%s waits for ZooKeeper at %s", m.name, strings.Join(m.servers, ","))
	}
	if why != m.why {
		m.tell(why)
	}
	m.why = why
}

// session takes part for as long as one session lives.
func (m *master) session(ctx context.Context) error {
	dial := m.dial
	if dial == nil {
		dial = net.DialTimeout
	}
	conn, events, err := zk.Connect(m.servers, m.timeout, zk.WithLogger(quiet{}), zk.WithDialer(dial))
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, conn.Close)() // what waits for an answer doesn't hold the end up
	defer conn.Close()                         // a master that is told to go leaves its place at once
	mine, err := m.register(conn)
	if err != nil {
		return err
	}
	m.pause, m.why = shortestPause, ""
	m.tell(fmt.Sprintf("%s registers as %s", m.name, mine))
	for {
		before, gone, err := m.ahead(conn, mine)
		switch {
		case errors.Is(err, errOvertaken):
			continue // whoever was ahead went between two looks
		case err != nil:
			return err
		case before == "":
			m.tell(m.name + " leads")
			return m.lead(ctx, conn, mine)
		}
		m.tell(fmt.Sprintf("%s waits for %s", m.name, before))
		if err := m.wait(ctx, gone, events); err != nil || ctx.Err() != nil {
			return err
		}
	}
}

// register makes this master's node. Its name holds the session's number, so that a registration whose answer
// was lost is found again instead of made twice.
func (m *master) register(conn *zk.Conn) (string, error) {
	open := zk.WorldACL(zk.PermAll)
	if _, err := conn.Create(m.path, nil, 0, open); err != nil && !errors.Is(err, zk.ErrNodeExists) {
		return "", err
	}
	path, err := conn.CreateProtectedEphemeralSequential(m.path+"/master-", []byte(m.name), open)
	return strings.TrimPrefix(path, m.path+"/"), err
}

var errOvertaken = errors.New("it went meanwhile")

// ahead is the node just before this master's, with a channel that tells when something happens to it; nothing
// when this one is first. To watch only the one before is what keeps a death from waking everybody.
func (m *master) ahead(conn *zk.Conn, mine string) (before string, gone <-chan zk.Event, err error) {
	all, _, err := conn.Children(m.path)
	if err != nil {
		return "", nil, err
	}
	slices.SortFunc(all, func(a, b string) int { return strings.Compare(number(a), number(b)) })
	at := slices.Index(all, mine)
	if at < 0 {
		return "", nil, errors.New("this master's node is gone")
	}
	if at == 0 {
		return "", nil, nil
	}
	exists, _, gone, err := conn.ExistsW(m.path + "/" + all[at-1])
	if err == nil && !exists {
		err = errOvertaken
	}
	return all[at-1], gone, err
}

// number is the ten digits at the end of a sequential node's name.
func number(node string) string { return node[max(0, len(node)-10):] }

// lead holds the lead until the context ends or the session may be lost. A broken connection alone does not
// end it: every client loses its connection when ZooKeeper elects a new leader, and keeps its session. But
// the master has to stop before that session can expire, so it holds a lease of two thirds of the timeout.
func (m *master) lead(ctx context.Context, conn *zk.Conn, mine string) error {
	term := m.timeout * 2 / 3
	leased, lose := context.WithCancelCause(ctx)
	defer lose(nil)
	lease := time.AfterFunc(term, func() { lose(errors.New("ZooKeeper is out of reach")) })
	defer lease.Stop()
	go func() {
		for ; leased.Err() == nil; time.Sleep(term / 8) {
			// A multi needs a quorum. A read would also be answered by a server that is cut off.
			asked := time.Now()
			switch _, err := conn.Multi(&zk.CheckVersionRequest{Path: m.path + "/" + mine, Version: -1}); {
			case err == nil:
				lease.Reset(term - time.Since(asked))
			case errors.Is(err, zk.ErrNoNode), errors.Is(err, zk.ErrSessionExpired):
				lose(err)
			}
		}
	}()
	<-leased.Done()
	if ctx.Err() == nil {
		m.tell(m.name + " no longer leads")
		return context.Cause(leased)
	}
	m.tell(m.name + " steps down")
	return nil
}

// wait waits until the master before this one may be gone.
func (m *master) wait(ctx context.Context, gone <-chan zk.Event, events <-chan zk.Event) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case e := <-gone:
			return e.Err
		case e := <-events:
			if e.State == zk.StateExpired {
				return zk.ErrSessionExpired
			}
		}
	}
}
