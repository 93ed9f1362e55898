package balance

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/core/balance"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/opt"
)

// ChangeFactor is `kafka-topics --alter --replication-factor`. It returns when the moves have ended, however
// long they take. It starts none unless every partition can reach the factor.
func ChangeFactor(env *cli.Env, o *opt.Options, client *kgo.Client, topics []string) error {
	cfg, err := parseConfig(o, false)
	if err != nil {
		return err
	}
	factor, err := o.Int("replication-factor", 0)
	if err != nil || factor < 1 {
		return errors.New("The replication factor must be a positive integer")
	}
	cfg.Factors = map[string]int{}
	for _, topic := range topics {
		cfg.Factors[topic] = factor
	}
	ctx, out := context.Background(), newPrinter(env)
	defer out.endProgressLine()
	b := out.newBalancer(client)
	view, err := b.Read(ctx)
	if err != nil {
		return err
	}
	plan := balance.NewPlan(&view.Cluster, cfg.Goals)
	if len(plan.Blocked) > 0 {
		out.printBlocked(plan.Blocked)
		return errors.New("The replication factor was not changed")
	}
	out.printPlan(&plan, view, false)
	out.printThrottleNotice(&plan, view, cfg.Rate)
	status, view, err := b.Run(ctx, cfg)
	if err != nil {
		return err
	}
	out.printBlocked(status.Blocked)
	for _, topic := range topics {
		exists := func(p balance.Partition) bool { return p.ID.Topic == topic }
		differs := func(p balance.Partition) bool { return exists(p) && cfg.ChangesFactor(&p) }
		if !slices.ContainsFunc(view.Partitions, exists) || slices.ContainsFunc(view.Partitions, differs) {
			return fmt.Errorf("Not all partitions of %s have the new factor. Remove the cause, and run the command again", topic)
		}
		out.printLine(fmt.Sprintf("Topic %s has replication factor %d.", topic, factor))
	}
	return nil
}
