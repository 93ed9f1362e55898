package apps

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/format/schemalog"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/transfer/destination"
)

const (
	// reserveTimeout bounds how long one attempt to reserve ids holds up a failover.
	reserveTimeout = 15 * time.Second
	reservePause   = 200 * time.Millisecond
)

// ErrNotReserved needs the operator: repeating the command does not change a released topic.
var ErrNotReserved = errors.New("the topics take writes, but the registry may assign the ids of lost schemas again")

// Reservation keeps a copy of the topic _schemas from assigning the ids that its source has assigned since.
type Reservation struct {
	client  *kgo.Client
	pending bool
}

// ReserveIDs writes the reservation if _schemas is among the sealed topics. No registration can come first,
// and a command that is interrupted before it releases the topics repeats this. Call Finish after that.
func ReserveIDs(ctx context.Context, client *kgo.Client, sealed []destination.Mirror) Reservation {
	r := Reservation{client: client}
	for _, m := range sealed {
		if m.Name == schemalog.Topic {
			err := r.write(ctx, tags.MirrorSetting{State: tags.MirrorSealed, Source: m.Setting.Source})
			r.pending = err != nil
		}
	}
	return r
}

// Finish writes what the sealed topic has not taken, as under a leader of release 0.4.0.
func (r Reservation) Finish(ctx context.Context) error {
	if !r.pending {
		return nil
	}
	if err := r.write(ctx, tags.MirrorSetting{}); err != nil {
		return fmt.Errorf("%w: %w. See \"Ids after a loss\" in docs/how-to/schemas.md", ErrNotReserved, err)
	}
	return nil
}

func (r Reservation) write(ctx context.Context, expected tags.MirrorSetting) error {
	ctx, cancel := context.WithTimeout(ctx, reserveTimeout)
	defer cancel()
	var copied Registry
	for {
		err := copied.Refresh(ctx, r.client)
		if err == nil {
			records := copied.PlanReserveIDs(&copied.State, time.Now())
			err = destination.New(r.client).AppendSchemas(ctx, expected, copied.End, records)
		}
		isFinal := err == nil || isRefusal(err) || destination.Permanent(err)
		if isFinal || !clock.Sleep(ctx.Done(), reservePause) {
			return err
		}
	}
}
