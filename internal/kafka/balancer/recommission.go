package balancer

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/balance"
)

// Recommission keeps the brokers in cfg.Remove after an unfinished Decommission. It lifts their cordons, lets
// the moves in flight end, and removes their throttles. It moves nothing back, and restores no voter.
func (b *Balancer) Recommission(ctx context.Context, cfg balance.Config) error {
	err := b.repeat(ctx, func() (done bool, err error) {
		v, err := b.read(ctx)
		if err != nil {
			return false, err
		}
		for _, broker := range v.Brokers {
			if !slices.Contains(cfg.Remove, broker.ID) {
				continue
			}
			if broker.Down {
				return false, fmt.Errorf("broker %d is down, so its cordon cannot be lifted", broker.ID)
			}
			err := b.alterBroker(ctx, broker.ID,
				configChange{Name: "cordoned.log.dirs", Op: kmsg.IncrementalAlterConfigOpDelete},
				configChange{Name: decommissionedKey, Op: kmsg.IncrementalAlterConfigOpDelete})
			if err != nil {
				return false, err
			}
			b.events.Notice(fmt.Sprintf("Broker %d is no longer cordoned.", broker.ID))
		}
		return true, nil
	})
	if err != nil {
		return err
	}
	const noSuchBroker = math.MaxInt32 // A run that removes it plans no move.
	cfg.Remove = []int32{noSuchBroker}
	_, _, err = b.Run(ctx, cfg)
	return err
}
