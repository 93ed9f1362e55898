package embed

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/peer"
)

// createInitialMetadata creates the users, ACLs and topics of the options, before the caller has the cluster.
func (c *Cluster) createInitialMetadata(ctx context.Context) error {
	if err := c.createUsers(ctx); err != nil {
		return c.wrap(err)
	}
	if err := c.createACLs(ctx); err != nil {
		return c.wrap(err)
	}
	for _, t := range c.topics {
		err := c.CreateTopic(ctx, t.name, t.partitions, t.configs...)
		if err != nil && !errors.Is(err, ErrTopicExists) {
			return err
		}
	}
	return nil
}

// changeMetadata sends a request for one change, and waits until it is done on every reachable node.
func (c *Cluster) changeMetadata(ctx context.Context, req kmsg.Request, done func(*meta.Image) bool) error {
	// In ZooKeeper mode no other broker than the controller takes the request.
	var outcome error
	err := c.poll(ctx, func() error {
		leader := c.leader()
		if leader == 0 {
			return errors.New("there is no active controller")
		}
		outcome = c.sendAsNode(ctx, leader, req)
		if errors.Is(outcome, kerr.NotController) {
			return outcome
		}
		return nil
	})
	if err != nil {
		return err
	}
	if outcome != nil {
		return outcome
	}
	return c.poll(ctx, func() error {
		for _, id := range c.reachable() {
			if !done(c.servers[id-1].(kafkaServer).Image()) {
				return fmt.Errorf("the change has not taken effect on node %d yet", id)
			}
		}
		return nil
	})
}

// sendAsNode sends a request for one change to a node, with that node's own TLS settings and login.
func (c *Cluster) sendAsNode(ctx context.Context, id int, req kmsg.Request) error {
	network := c.servers[id-1].(kafkaServer).BrokerNetwork()
	client := peer.New(peer.Config{Addr: peer.FixedAddr(c.addrs[id-1]), Network: network, ClientID: "embed"})
	defer client.Close()
	resp, err := client.Call(ctx, req)
	if err != nil {
		return err
	}
	switch r := resp.(type) {
	case *kmsg.CreateTopicsResponse:
		return resultError(r.Topics[0].ErrorCode, r.Topics[0].ErrorMessage)
	case *kmsg.CreateACLsResponse:
		return resultError(r.Results[0].ErrorCode, r.Results[0].ErrorMessage)
	case *kmsg.AlterUserSCRAMCredentialsResponse:
		return resultError(r.Results[0].ErrorCode, r.Results[0].ErrorMessage)
	}
	return fmt.Errorf("unexpected response %T", resp)
}

func resultError(number int16, message *string) error {
	switch code := kerr.Code(number); {
	case code == kerr.None:
		return nil
	case code == kerr.TopicAlreadyExists:
		return ErrTopicExists
	case message != nil:
		return fmt.Errorf("%w: %s", code, *message)
	default:
		return code
	}
}
