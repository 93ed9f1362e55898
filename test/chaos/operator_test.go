//go:build processes

package chaos

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const uncleanElections = "unclean.leader.election.enable"

var waitsForOperator = regexp.MustCompile(`partition waits for an operator.* partition=(\S+)-\d+ `)

// recoverAsOperator waits until the cluster is in sync. If a leader asks for an operator meanwhile, it follows
// docs/how-to/recover.md, and allows unclean elections until then. It returns the topics that needed this.
func (c *chaos) recoverAsOperator() (topics []string, err error) {
	err = c.Await(func() error {
		for _, n := range c.Nodes {
			for _, match := range waitsForOperator.FindAllStringSubmatch(n.Log(), -1) {
				if !slices.Contains(topics, match[1]) {
					topics = append(topics, match[1])
				}
			}
		}
		return errors.Join(c.setUncleanElections(topics, true), c.InSync())
	})
	if err != nil {
		return topics, err
	}
	return topics, c.Await(func() error { return c.setUncleanElections(topics, false) })
}

func (c *chaos) setUncleanElections(topics []string, allowed bool) error {
	if len(topics) == 0 {
		return nil
	}
	change := []kadm.AlterConfig{{Name: uncleanElections, Value: new(strconv.FormatBool(allowed))}}
	return c.Nodes[0].WithClient(func(ctx context.Context, client *kgo.Client) error {
		results, err := kadm.NewClient(client).AlterTopicConfigs(ctx, change, topics...)
		for _, result := range results {
			err = errors.Join(err, result.Err)
		}
		return err
	})
}
