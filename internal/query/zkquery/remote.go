package zkquery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/zkclient"
)

const readTimeout = 3 * time.Second

// Remote is the Source of a broker. It opens a session of its own on first use: an oversized reply breaks a
// connection, and that must not be the one that keeps the broker registered.
type Remote struct {
	cfg zkclient.Config

	mu      sync.Mutex
	session *zkclient.Session
	closed  bool
}

// NewRemote returns a Remote that has not connected yet. cfg.Network is required.
func NewRemote(cfg zkclient.Config) *Remote { return &Remote{cfg: cfg} }

// Close ends the session.
func (r *Remote) Close() {
	r.mu.Lock()
	session := r.session
	r.closed = true
	r.mu.Unlock()
	if session != nil {
		session.Close()
	}
}

func (r *Remote) open() (*zkclient.Session, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return nil, errors.New("the node is stopping")
	}
	if r.session != nil {
		select {
		case <-r.session.Done():
		default:
			return r.session, nil
		}
	}
	r.session = zkclient.Open(r.cfg)
	return r.session, nil
}

// Ensemble describes the servers of the connect string.
func (r *Remote) Ensemble(ctx context.Context) (e Ensemble) {
	for _, addr := range r.cfg.Servers {
		e.Servers = append(e.Servers, Server{Addr: addr, ClientAddr: addr, Role: health.RoleUnknown})
	}
	Survey(ctx, NetworkOf(r.cfg), e.Servers)
	return e
}

// Znode returns only what anyone may read: the session has the broker's identities, not the user's.
func (r *Remote) Znode(ctx context.Context, path string, _ []jute.ID) (*Znode, error) {
	session, err := r.open()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	z, err := readPublic(ctx, session, path)
	switch {
	case err == nil || errors.Is(err, ErrNoAuth):
		return z, err
	case zkclient.CodeOf(err) == jute.NoNode:
		return nil, ErrNoNode
	case zkclient.CodeOf(err) == jute.NoAuth:
		return nil, ErrNoAuth
	}
	return nil, fmt.Errorf("reading from ZooKeeper: %w", err)
}

func readPublic(ctx context.Context, session *zkclient.Session, path string) (*Znode, error) {
	if err := session.WaitConnected(ctx); err != nil {
		return nil, err
	}
	acl, before, err := session.ACL(ctx, path)
	if err != nil {
		return nil, err
	}
	public := func(a jute.ACL) bool { return a.ID.Scheme == "world" && a.Perms&jute.PermRead != 0 }
	if !slices.ContainsFunc(acl, public) {
		return nil, ErrNoAuth
	}
	data, _, err := session.Get(ctx, path, false)
	if err != nil {
		return nil, err
	}
	children, after, err := session.Children(ctx, path, false)
	if err != nil {
		return nil, err
	}
	if after.Czxid != before.Czxid || after.Aversion != before.Aversion {
		return nil, errors.New("the znode was recreated or its ACL changed while it was being read; try again")
	}
	slices.Sort(children)
	return &Znode{Stat: *after, Data: data, ACL: acl, Children: slices.Values(children)}, nil
}
