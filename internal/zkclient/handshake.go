package zkclient

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
)

// Security says how connections are protected. The zero value is plaintext without SASL.
type Security struct {
	TLS  func(host string) *tls.Config
	SASL func(host string) SASLExchange
}

// SASLExchange is the client's side of one SASL authentication. The first challenge is nil.
type SASLExchange interface {
	Step(challenge []byte) (response []byte, done bool, err error)
}

// ErrTLS marks connection failures that are due to TLS, or to its use on one side only.
var ErrTLS = errors.New("TLS handshake failed")

// handshake sets up TLS, creates or resumes the session, and authenticates.
func (s *Session) handshake(ctx context.Context, socket net.Conn, addr string) (*conn, State, error) {
	host, _, _ := net.SplitHostPort(addr)
	security := s.cfg.Security
	if security.TLS != nil {
		secure := tls.Client(socket, security.TLS(host))
		if err := secure.HandshakeContext(ctx); err != nil {
			return nil, 0, fmt.Errorf("%w: %w", ErrTLS, err)
		}
		socket = secure
	}
	c := &conn{socket: socket, in: bufio.NewReaderSize(socket, 64<<10), wake: make(chan struct{}, 1)}
	state, err := s.connectSession(c)
	if err == nil && security.SASL != nil {
		err = c.authenticate(security.SASL(host))
	}
	return c, state, err
}

func (s *Session) connectSession(c *conn) (State, error) {
	req := &jute.ConnectRequest{
		LastZxidSeen: s.lastZxid, Timeout: int32(s.cfg.SessionTimeout / time.Millisecond), SessionID: s.id,
		Password: s.password, ReadOnly: s.cfg.ReadOnly, HasReadOnly: true,
	}
	if _, err := c.socket.Write(jute.AppendBuffer(nil, req.Append(nil))); err != nil {
		return 0, err
	}
	b, err := readFrame(c.in)
	if err != nil {
		return 0, err
	}
	var resp jute.ConnectResponse
	d := jute.NewDecoder(b, 0)
	if resp.Decode(d); d.Err() != nil {
		return 0, d.Err()
	}
	if resp.Timeout <= 0 {
		return 0, errExpired
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.id, s.password, s.timeout = resp.SessionID, resp.Password, time.Duration(resp.Timeout)*time.Millisecond
	if resp.ReadOnly {
		return ConnectedReadOnly, nil
	}
	return SyncConnected, nil
}

// authenticate runs a SASL exchange before any other request is sent.
func (c *conn) authenticate(exchange SASLExchange) error {
	var challenge jute.Token
	for {
		response, done, err := exchange.Step(challenge.Token)
		if err != nil {
			return fmt.Errorf("SASL %w: %w", errAuthFailed, err)
		}
		if done && len(response) == 0 {
			return nil
		}
		token := jute.Token{Token: append([]byte{}, response...)} // Apache's server rejects null
		if _, err := c.socket.Write(appendFrame(nil, 0, jute.OpSASL, token.Append(nil))); err != nil {
			return err
		}
		b, err := readFrame(c.in)
		if err != nil {
			return fmt.Errorf("during SASL authentication: %w", err)
		}
		var h jute.ReplyHeader
		d := jute.NewDecoder(b, 0)
		if h.Decode(d); h.Err != jute.OK {
			return fmt.Errorf("SASL %w: the server rejected the credentials or the mechanism", errAuthFailed)
		}
		if challenge.Decode(d); d.Err() != nil || done {
			return d.Err()
		}
		if challenge.Token == nil {
			return fmt.Errorf("SASL %w: the server sent no challenge; is SASL enabled there?", errAuthFailed)
		}
	}
}
