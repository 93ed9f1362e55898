package store

import (
	"context"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/subjects"
	"github.com/kalda/kalda/internal/format/schemalog"
)

const reservePause = 5 * time.Second

// reserveLostIDs writes a reservation whenever this node has seen the log lose schemas. Only its memory still
// has their ids, and neither a restart nor another node must assign them again. It needs its own goroutine,
// because a write waits for the reader.
func (s *Store) reserveLostIDs(ctx context.Context) {
	plan := func(state *subjects.State) ([]schemalog.Record, error) {
		return state.PlanReserveIDs(state, time.Now()), nil
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.lostIDs:
		}
		attempt, cancel := context.WithTimeout(ctx, callTimeout)
		err := s.Write(attempt, plan, false)
		cancel()
		if err != nil && clock.Sleep(ctx.Done(), reservePause) {
			s.log.Warn("the ids of the lost schemas are not yet reserved in _schemas", "error", err)
			clock.Wake(s.lostIDs)
		}
	}
}
