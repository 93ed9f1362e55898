package main

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/embed"
	"github.com/kalda/kalda/recipes"
)

// process is a master whose network can be cut, which is what its death looks like from outside.
type process struct {
	*master
	t        *testing.T
	heard    chan string
	answered chan struct{} // once for each connection that the server answers
	stop     context.CancelFunc
	done     chan struct{}

	mu    sync.Mutex
	cut   bool
	conns []net.Conn
}

func start(t *testing.T, server, name string, timeout time.Duration) *process {
	p := &process{t: t, heard: make(chan string, 100), answered: make(chan struct{}, 100), done: make(chan struct{})}
	p.master = &master{
		zookeeper: recipes.Config{Servers: []string{server}, SessionTimeout: timeout, Dial: p.connect},
		path:      "/masters", name: name,
		report: func(text string) { p.heard <- text },
	}
	ctx, stop := context.WithCancel(t.Context())
	p.stop = stop
	go func() {
		defer close(p.done)
		_ = p.run(ctx)
	}()
	t.Cleanup(func() {
		stop()
		<-p.done
	})
	return p
}

func (p *process) connect(ctx context.Context, network, address string) (net.Conn, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cut {
		return nil, errors.New("no network")
	}
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	p.conns = append(p.conns, conn)
	return reportingConn{conn, sync.OnceFunc(func() { p.answered <- struct{}{} })}, err
}

type reportingConn struct {
	net.Conn
	onRead func()
}

func (c reportingConn) Read(b []byte) (int, error) {
	defer c.onRead()
	return c.Conn.Read(b)
}

// die cuts the network; live gives it back.
func (p *process) die() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cut = true
	for _, c := range p.conns {
		if c != nil {
			c.Close()
		}
	}
	p.conns = nil
}

func (p *process) live() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cut = false
}

// hears waits for a line that begins so.
func (p *process) hears(start string) string {
	p.t.Helper()
	limit := time.After(30 * time.Second)
	for {
		select {
		case text := <-p.heard:
			if strings.HasPrefix(text, start) {
				return text
			}
		case <-limit:
			p.t.Fatalf("%s never says %q", p.name, start)
		}
	}
}

func TestMasters(t *testing.T) {
	server := embed.ZooKeeper(t).Addr()
	one := start(t, server, "one", 2*time.Second)
	place := strings.TrimPrefix(one.hears("one registers as "), "one registers as ")
	one.hears("one leads")
	two := start(t, server, "two", time.Minute)
	if got := two.hears("two waits for "); got != "two waits for "+place {
		t.Error(got)
	}

	one.die()
	one.hears("one no longer leads")
	two.hears("two leads")

	// A connection that breaks and comes back, as when ZooKeeper changes its leader, does not end the lead.
	two.die()
	for len(two.answered) > 0 {
		<-two.answered
	}
	two.live()
	<-two.answered
	one.live()
	one.hears("one registers as ")
	one.hears("one waits for ")
	select {
	case text := <-two.heard:
		t.Errorf("the leader is disturbed: %s", text)
	default:
	}

	two.stop()
	two.hears("two steps down")
	one.hears("one leads")
}

// While there is no ZooKeeper, a master asks for one about once a second, and says once that it does. The minute is
// one of the bubble's clock.
func TestMaster_WaitsForZooKeeper(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tries atomic.Int32
		var heard []string
		m := &master{
			path: "/masters", name: "one",
			report: func(text string) { heard = append(heard, text) },
			zookeeper: recipes.Config{Servers: []string{"127.0.0.1:2181"}, Dial: func(context.Context, string, string) (net.Conn, error) {
				tries.Add(1)
				return nil, errors.New("nobody listens")
			}},
		}
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		if err := m.run(ctx); err != nil {
			t.Error(err)
		}
		if n := tries.Load(); n < 20 || n > 70 {
			t.Errorf("%d tries in a minute", n)
		}
		if want := "one waits for ZooKeeper at 127.0.0.1:2181"; len(heard) != 1 || heard[0] != want {
			t.Errorf("it says %q", heard)
		}
	})
}
