package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/balancer"
	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/core/balance"
	balancetool "github.com/kalda/kalda/internal/tool/balance"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/kclient"
)

const (
	// A drain gives up after being blocked this many times in a row with no move in flight.
	maxBlockedDrains = 3
	drainRetryDelay  = 3 * time.Second
)

// kafkaAdmin is the brokerAdmin of a real cluster.
type kafkaAdmin struct {
	env      *cli.Env
	settings kclient.Props

	rate           int64
	maxDiskPercent int
}

func (a *kafkaAdmin) checkRemoval(ctx context.Context, ids []int32) error {
	return a.withBalancer(func(b *balancer.Balancer) error {
		view, err := b.Read(ctx)
		if err != nil {
			return err
		}
		return b.CheckRemoval(ctx, view, ids)
	})
}

// drain shares the work with the controller's balancer, which also empties cordoned brokers. A partition that
// the balancer is moving counts as blocked, so drain waits for such moves.
func (a *kafkaAdmin) drain(ctx context.Context, ids []int32) error {
	return a.withBalancer(func(b *balancer.Balancer) error {
		for blockedDrains := 1; ; blockedDrains++ {
			drainErr := b.Decommission(ctx, a.removal(ids), false)
			blocked, isBlocked := errors.AsType[*balancer.BlockedError](drainErr)
			if !isBlocked {
				return drainErr
			}
			for _, p := range blocked.Partitions {
				fmt.Fprintf(a.env.Out, "%v cannot move now: %s\n", p.ID, p.Why)
			}
			view, err := b.Read(ctx)
			if err != nil {
				return err
			}
			if slices.ContainsFunc(view.Partitions, isMoving) {
				blockedDrains = 0
			}
			if blockedDrains == maxBlockedDrains || !clock.Sleep(ctx.Done(), drainRetryDelay) {
				return drainErr
			}
		}
	})
}

func isMoving(p balance.Partition) bool { return len(p.Adding) > 0 || len(p.Removing) > 0 }

func (a *kafkaAdmin) uncordon(ctx context.Context, ids []int32) error {
	return a.withBalancer(func(b *balancer.Balancer) error { return b.Recommission(ctx, a.removal(ids)) })
}

func (a *kafkaAdmin) unregister(ctx context.Context, ids []int32) error {
	return a.withBalancer(func(b *balancer.Balancer) error { return b.Decommission(ctx, a.removal(ids), true) })
}

func (a *kafkaAdmin) removal(ids []int32) balance.Config {
	return balance.Config{
		MaxDiskPercent: a.maxDiskPercent, Remove: ids,
		Rate:           a.rate,
		MovesPerBroker: balance.DefaultMovesPerBroker,
		DownTimeout:    balance.DefaultDownTimeout,
	}
}

func (a *kafkaAdmin) withBalancer(do func(*balancer.Balancer) error) error {
	client, err := kclient.ConnectAdmin(a.env, a.settings["bootstrap.servers"], a.settings)
	if err != nil {
		return err
	}
	defer client.Close()
	return do(balancetool.NewBalancer(a.env, client))
}
