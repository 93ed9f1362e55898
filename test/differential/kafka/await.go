package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/format/kerr"
)

// poll calls done until it returns true or an error.
func poll(timeout time.Duration, what string, done func() (bool, error)) error {
	deadline := time.Now().Add(timeout)
	backoff := clock.Backoff{First: time.Millisecond, Max: 200 * time.Millisecond}
	for attempt := 1; ; attempt++ {
		if ok, err := done(); ok || err != nil {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("waited %v for %s", timeout, what)
		}
		time.Sleep(backoff.Pause(attempt))
	}
}

// askUntil repeats a request until its reply satisfies ok.
func askUntil[R kmsg.Response](c *client, what string, req kmsg.Request, ok func(R) bool) error {
	return poll(replyTimeout/3, what+" at "+c.address, func() (bool, error) {
		resp, err := c.ask(req)
		return err == nil && ok(resp.(R)), err
	})
}

// prepareNodes sets transaction.version and waits until the coordinators are loaded.
func (r *run) prepareNodes(level int16) error {
	for _, c := range r.newClients(-1) {
		defer c.close()
		const safeDowngrade = 2
		update := kmsg.UpdateFeaturesRequestFeatureUpdate{
			Feature: "transaction.version", MaxVersionLevel: level, UpgradeType: 1,
		}
		if level < 2 {
			update.UpgradeType = safeDowngrade
		}
		for _, req := range []kmsg.Request{
			&kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: "first"},
			&kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: "first", CoordinatorType: 1},
			&kmsg.UpdateFeaturesRequest{
				Version: 1, TimeoutMillis: requestTimeout, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{update},
			},
			nil, // After the barrier, the following two have every partition of the internal topics to report on.
			&kmsg.ListGroupsRequest{},
			&kmsg.ListTransactionsRequest{},
		} {
			var err error
			if req == nil {
				err = r.awaitMetadata(c)
			} else {
				err = askUntil(c, kmsg.NameForKey(req.Key()), req, succeeded)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func succeeded(resp kmsg.Response) bool {
	return !slices.ContainsFunc(codesOf(resp), func(c kerr.Code) bool { return c != kerr.None })
}

// awaitMetadata returns once the node has handed all earlier metadata changes to its replicas and
// coordinators. Apache shows a change to clients before it does that, but publishes one change after the
// other. So this makes another change and waits until that one shows.
func (r *run) awaitMetadata(c *client) error {
	const key = "consumer.session.timeout.ms"
	value := strconv.Itoa(longTimeout - int(r.barriers.Add(1)%100_000))
	err := askUntil(c, "a metadata change", &kmsg.IncrementalAlterConfigsRequest{
		Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: c.barrier,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
		}},
	}, succeeded)
	if err != nil {
		return err
	}
	return askUntil(c, "metadata to be published", &kmsg.DescribeConfigsRequest{
		Version: 1, Resources: []kmsg.DescribeConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: c.barrier, ConfigNames: []string{key},
		}},
	}, func(resp *kmsg.DescribeConfigsResponse) bool {
		configs := resp.Resources[0].Configs
		return len(configs) == 1 && text(configs[0].Value) == value
	})
}

// awaitMarkers returns once no transaction of these ids is between its decision and its last marker.
func awaitMarkers(c *client, ids []string) error {
	req := &kmsg.DescribeTransactionsRequest{TransactionalIDs: ids}
	return askUntil(c, "transaction markers", req, func(resp *kmsg.DescribeTransactionsResponse) bool {
		return !slices.ContainsFunc(resp.TransactionStates, func(t transaction) bool {
			return strings.HasPrefix(t.State, "Prepare")
		})
	})
}

// awaitParking gives a JoinGroup or SyncGroup on another connection its turn, since no reply tells that it was
// parked. The suite runs each node with one thread for requests. That thread has read the earlier request when
// it answers the first of these, and has passed it to the coordinator when it answers the second.
func awaitParking(c *client, group string) error {
	for range 2 {
		if _, err := c.ask(&kmsg.HeartbeatRequest{Group: group, MemberID: "barrier"}); err != nil {
			return err
		}
	}
	return nil
}
