package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/kalda/kalda/raft"
)

// requestTimeout is how long a server waits for the cluster before it lets the client try another.
const requestTimeout = 2 * time.Second

var errBadRequest = errors.New("bad request")

func parseServerArgs(args []string) (cfg raft.Config, self raft.Peer, err error) {
	flags := flag.NewFlagSet("raftkv server", flag.ContinueOnError)
	flags.StringVar(&cfg.Dir, "dir", "", "data folder (default raftkv-ID)")
	flags.Int64Var(&cfg.SnapshotBytes, "snapshot-bytes", 64<<20, "growth of the log between snapshots")
	flags.DurationVar(&cfg.SnapshotInterval, "snapshot-interval", time.Hour, "longest time between snapshots")
	flags.Int64Var(&cfg.SegmentBytes, "segment-bytes", 64<<20, "size of a log file")
	flags.DurationVar(&cfg.ElectionTimeout, "election-timeout", time.Second, "how long a leader may be silent")
	if err := flags.Parse(args); err != nil {
		return cfg, self, err
	}
	if flags.NArg() != 2 {
		return cfg, self, errors.New(usage)
	}
	if cfg.Peers, err = parseMembers(flags.Arg(0)); err != nil {
		return cfg, self, err
	}
	if self, err = parseMember(flags.Arg(1)); err == nil && !slices.Contains(cfg.Peers, self) {
		err = fmt.Errorf("%s is not in the member list", flags.Arg(1))
	}
	cfg.ID, cfg.Dir = self.ID, cmp.Or(cfg.Dir, fmt.Sprint("raftkv-", self.ID))
	cfg.Cluster, cfg.Logger = "raftkv", slog.Default()
	return cfg, self, err
}

func runServer(ctx context.Context, args []string) error {
	cfg, self, err := parseServerArgs(args)
	if err != nil {
		return err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", self.Addr)
	if err != nil {
		return err
	}
	defer func() { _ = listener.Close() }()
	members, clients := splitListener(listener)
	cfg.Listener = members

	kv, err := openStore(filepath.Join(cfg.Dir, "raftkv.pebble"))
	if err != nil {
		return err
	}
	node, err := raft.Open(cfg, kv)
	if err != nil {
		return errors.Join(err, kv.db.Close())
	}
	web := &http.Server{Handler: (&server{node, kv}).routes(), ReadTimeout: time.Minute}
	failed := make(chan error, 1)
	go func() { failed <- web.Serve(clients) }()
	slog.Info("serving", "member", self.ID, "address", self.Addr, "dir", cfg.Dir)
	select {
	case <-ctx.Done():
	case <-node.Done():
	case err = <-failed:
	}
	return errors.Join(err, node.Close(), node.Err(), web.Close(), kv.db.Close())
}

// server answers clients over HTTP. It need not know who leads: the node forwards what it must.
type server struct {
	node  *raft.Node
	store *store
}

func (s *server) routes() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /kv", handler(s.get))
	mux.Handle("PUT /kv", handler(s.set))
	mux.Handle("POST /sessions", handler(s.openSession))
	mux.Handle("GET /status", handler(s.status))
	for _, path := range []string{"/add", "/remove", "/transfer"} {
		mux.Handle("POST "+path, handler(s.changeMember))
	}
	return mux
}

func (s *server) get(ctx context.Context, r *http.Request) (value []byte, err error) {
	if err := s.node.Read(ctx, func() { value, err = s.store.get(r.URL.Query().Get("key")) }); err != nil {
		return nil, err
	}
	return value, err
}

func (s *server) set(ctx context.Context, r *http.Request) ([]byte, error) {
	query := r.URL.Query()
	session, sessionErr := strconv.ParseUint(query.Get("session"), 10, 64)
	sequence, sequenceErr := strconv.ParseUint(query.Get("sequence"), 10, 64)
	if sessionErr != nil || sequenceErr != nil || sequence == 0 {
		return nil, fmt.Errorf("%w: a set needs a session and a positive sequence number", errBadRequest)
	}
	value, err := io.ReadAll(io.LimitReader(r.Body, raft.MaxCommandSize)) // Propose rejects one this long.
	if err != nil {
		return nil, err
	}
	refusal, err := s.node.Propose(ctx, encodeSet(session, sequence, query.Get("key"), value))
	if len(refusal) > 0 {
		err = fmt.Errorf("%w: %s", errBadRequest, refusal)
	}
	return nil, err
}

func (s *server) openSession(ctx context.Context, _ *http.Request) ([]byte, error) {
	return s.node.Propose(ctx, []byte{opOpenSession})
}

func (s *server) status(context.Context, *http.Request) ([]byte, error) {
	return json.Marshal(s.node.Status())
}

func (s *server) changeMember(ctx context.Context, r *http.Request) ([]byte, error) {
	member, err := parseMember(r.URL.Query().Get("member"))
	switch {
	case err != nil:
	case r.URL.Path == "/add":
		err = s.node.AddVoter(ctx, member)
	case r.URL.Path == "/remove":
		err = s.node.RemoveVoter(ctx, member.ID)
	default:
		err = s.node.TransferLeadership(ctx, member.ID)
	}
	if err != nil && ctx.Err() == nil && !errors.Is(err, raft.ErrClosed) {
		err = fmt.Errorf("%w: %w", errBadRequest, err)
	}
	return []byte("OK"), err
}

// handler answers with a body or an error. Status 503 tells the client to try again.
type handler func(context.Context, *http.Request) ([]byte, error)

func (h handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	body, err := h(ctx, r)
	w.Header().Set("Content-Type", "text/plain")
	switch {
	case err == nil:
		fmt.Fprintf(w, "%s", body)
		return
	case errors.Is(err, errNotFound):
		w.WriteHeader(http.StatusNotFound)
	case errors.Is(err, errBadRequest) || errors.Is(err, raft.ErrTooLarge):
		w.WriteHeader(http.StatusBadRequest)
	default:
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	fmt.Fprint(w, err)
}
