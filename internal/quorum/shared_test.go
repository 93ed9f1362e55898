package quorum

import (
	"log/slog"
	"time"

	"github.com/kalda/kalda/internal/core/kraft"
)

// The helpers in this file are exported for the tests that use quorumtest. Those are in package quorum_test,
// because quorumtest imports this package.

// NewListMachine returns a Machine whose state is the list of its records.
func NewListMachine() Machine { return newListMachine() }

// VoterConfig returns the configuration of node 1 in a static quorum of the given voters.
func VoterConfig(voters ...kraft.ID) EngineConfig {
	cfg := kraft.Config{
		Self: kraft.Key{ID: 1}, CanVote: true, Listener: "C", ElectionTimeout: time.Second,
		ElectionBackoffMax: time.Second, FetchTimeout: 2 * time.Second, FetchWait: time.Second,
		RequestTimeout: time.Second, RetryBackoff: time.Millisecond, FetchMaxBytes: 1 << 20,
		FetchSnapshotMaxBytes: 1 << 20, Seed: 1,
	}
	for _, id := range voters {
		cfg.StaticVoters = append(cfg.StaticVoters, kraft.Voter{
			ID: id, Endpoints: []kraft.Endpoint{{Name: "C", Host: "h", Port: uint16(id)}},
		})
	}
	return EngineConfig{Core: cfg, RetentionBytes: -1, Retention: -1, Logger: slog.New(slog.DiscardHandler)}
}
