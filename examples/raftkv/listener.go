package main

import (
	"bufio"
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"
)

// splitListener lets members and HTTP clients share a port. A member's first byte is zero.
func splitListener(l net.Listener) (members, clients *subListener) {
	members, clients = newSubListener(l.Addr()), newSubListener(l.Addr())
	go func() {
		for {
			switch conn, err := l.Accept(); {
			case errors.Is(err, net.ErrClosed):
				return
			case err != nil:
				slog.Warn("cannot accept a connection", "error", err)
				time.Sleep(time.Second)
			default:
				go route(conn, members, clients)
			}
		}
	}()
	return members, clients
}

func route(conn net.Conn, members, clients *subListener) {
	in := bufio.NewReader(conn)
	timeout := time.AfterFunc(30*time.Second, func() { conn.Close() })
	first, err := in.Peek(1)
	if !timeout.Stop() || err != nil {
		conn.Close()
		return
	}
	to := clients
	if first[0] == 0 {
		to = members
	}
	select {
	case to.conns <- peekedConn{conn, in}:
	case <-to.closed:
		conn.Close()
	}
}

type peekedConn struct {
	net.Conn
	in *bufio.Reader
}

func (c peekedConn) Read(b []byte) (int, error) { return c.in.Read(b) }

type subListener struct {
	addr   net.Addr
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newSubListener(addr net.Addr) *subListener {
	return &subListener{addr: addr, conns: make(chan net.Conn), closed: make(chan struct{})}
}

func (l *subListener) Addr() net.Addr { return l.addr }

func (l *subListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *subListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}
