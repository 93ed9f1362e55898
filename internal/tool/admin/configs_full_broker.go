package admin

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// fullBrokerWait is how long a broker has to take a change of its connection limit itself.
const fullBrokerWait = 3 * time.Second

// sendConfigChange sends a request with one resource. A broker at its connection limit does not answer, so a
// change of that limit then goes through the bootstrap server. If that refuses, as Apache's brokers do, the
// broker itself gets the remaining time.
func (c *configsRun) sendConfigChange(
	ctx context.Context, e entity, req *kmsg.IncrementalAlterConfigsRequest,
) (kmsg.Response, error) {
	isOtherKey := func(k kmsg.IncrementalAlterConfigsRequestResourceConfig) bool {
		return !strings.HasSuffix(k.Name, "max.connections")
	}
	goesToOneBroker := e.kind == "brokers" && e.hasName && c.controller == nil
	if !goesToOneBroker || slices.ContainsFunc(req.Resources[0].Configs, isOtherKey) {
		return c.requestForEntity(ctx, e, req)
	}
	direct, cancel := context.WithTimeout(ctx, fullBrokerWait)
	defer cancel()
	// The client may still hold a request that has timed out, so each attempt gets a copy.
	resp, err := c.requestForEntity(direct, e, new(*req))
	if err == nil || direct.Err() == nil {
		return resp, err
	}
	relayed, err := new(*req).RequestWith(ctx, c.client.SeedBrokers()[0])
	if err == nil && len(relayed.Resources) == 1 && relayed.Resources[0].ErrorCode == 0 {
		return relayed, nil
	}
	return c.requestForEntity(ctx, e, req)
}
