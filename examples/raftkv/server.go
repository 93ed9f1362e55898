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

type serverConfig struct {
	raft.Config
	store string
}

func parseServerArgs(args []string) (cfg serverConfig, self raft.Peer, err error) {
	flags := flag.NewFlagSet("raftkv server", flag.ContinueOnError)
	flags.StringVar(&cfg.Dir, "dir", "", "data folder (default raftkv-ID)")
	flags.StringVar(&cfg.store, "store", "pebble", "pebble, which every start rebuilds, or bbolt, which is kept")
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

// openStore returns the store, and the same store as the node must see it.
func openStore(cfg *serverConfig) (*store, raft.StateMachine, error) {
	switch cfg.store {
	case "pebble":
		s, err := openPebbleStore(filepath.Join(cfg.Dir, "raftkv.pebble"))
		return s, s, err
	case "bbolt":
		s, err := openBoltStore(filepath.Join(cfg.Dir, "raftkv.bbolt"))
		return s.store, s, err
	}
	return nil, nil, fmt.Errorf("-store must be pebble or bbolt, not %q", cfg.store)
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

	kv, machine, err := openStore(&cfg)
	if err != nil {
		return err
	}
	node, err := raft.Open(cfg.Config, machine)
	if err != nil {
		return errors.Join(err, kv.db.close())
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
	return errors.Join(err, node.Close(), node.Err(), web.Close(), kv.db.close())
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

type serverStatus struct {
	raft.Status
	Applies, Restores int64 // how often this process has called these methods of the store
}

func (s *server) status(context.Context, *http.Request) ([]byte, error) {
	return json.Marshal(serverStatus{s.node.Status(), s.store.applies.Load(), s.store.restores.Load()})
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
