package balancer

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/balance"
)

// Recommission keeps the brokers in cfg.Remove after an unfinished Decommission. It lifts their cordons, lets
// the moves in flight end, and removes their throttles. It moves nothing back, and restores no voter.
func (b *Balancer) Recommission(ctx context.Context, cfg balance.Config) error {
	lifted := map[int32]bool{}
	err := b.repeat(ctx, func() (done bool, err error) {
		v, err := b.read(ctx)
		if err != nil {
			return false, err
		}
		return true, b.liftCordons(ctx, v, cfg.Remove, lifted)
	})
	if err != nil {
		return err
	}
	cfg.Remove, cfg.FinishOnly = nil, true
	_, _, err = b.Run(ctx, cfg)
	return err
}

// liftCordons skips the brokers in lifted, and adds those that it uncordons. One that fails does not hold up
// the others, which the controller's balancer would go on emptying.
func (b *Balancer) liftCordons(ctx context.Context, v *View, ids []int32, lifted map[int32]bool) error {
	var errs []error
	for _, broker := range v.Brokers {
		if !slices.Contains(ids, broker.ID) || lifted[broker.ID] {
			continue
		}
		if broker.Down {
			errs = append(errs, fmt.Errorf("broker %d is down, so its cordon cannot be lifted", broker.ID))
			continue
		}
		err := b.alterBroker(ctx, broker.ID,
			configChange{Name: "cordoned.log.dirs", Op: kmsg.IncrementalAlterConfigOpDelete},
			configChange{Name: decommissionedKey, Op: kmsg.IncrementalAlterConfigOpDelete})
		if err != nil {
			errs = append(errs, err)
			continue
		}
		lifted[broker.ID] = true
		b.events.Notice(fmt.Sprintf("Broker %d is no longer cordoned.", broker.ID))
	}
	return errors.Join(errs...)
}
