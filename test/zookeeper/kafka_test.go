//go:build processes

package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// Apache Kafka 3.9.2 keeps its sessions, its controller and its records while ZooKeeper's leader dies, and
// can still replace its controller afterwards.
func TestKafka_SurvivesTheLossOfTheLeader(t *testing.T) {
	e := NewEnsemble(t, kalda, kalda, kalda)
	e.Configure()
	e.Serve()
	c := Connect(t, e, 10*time.Minute)
	controller, second := startBroker(t, e, c, 1), startBroker(t, e, c, 2)
	kafka, err := kgo.NewClient(kgo.SeedBrokers(controller.Address(), second.Address()), kgo.MetadataMinAge(time.Second))
	suite.Must(t, err)
	defer kafka.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 3*WaitLimit)
	defer cancel()
	registrations := func() [3]jute.Stat {
		c.CatchUp()
		return [3]jute.Stat{c.Stat("/controller"), c.Stat("/brokers/ids/1"), c.Stat("/brokers/ids/2")}
	}
	topics, before := []string{"first", "second", "third"}, registrations()
	for _, topic := range topics {
		e.Serve().Shutdown(syscall.SIGKILL)
		suite.Eventually(t, func() error {
			_, createErr := kadm.NewClient(kafka).CreateTopic(ctx, 2, 2, nil, topic)
			if err := kafka.ProduceSync(ctx, &kgo.Record{Topic: topic}).FirstErr(); err != nil {
				return errors.Join(createErr, err)
			}
			return nil
		})
	}
	if after := registrations(); after != before {
		t.Errorf("the brokers' registrations changed from %+v to %+v", before, after)
	}
	suite.Must(t, controller.Kill())
	kafka.AddConsumeTopics(topics...)
	for seen := map[string]bool{}; len(seen) < len(topics); suite.Must(t, ctx.Err()) {
		kafka.PollFetches(ctx).EachRecord(func(r *kgo.Record) { seen[r.Topic] = true })
	}
	suite.Eventually(t, func() error {
		if c.Stat("/controller").EphemeralOwner != before[2].EphemeralOwner {
			return errors.New("the second broker does not become the controller")
		}
		return nil
	})
}

// startBroker returns a broker that has registered.
func startBroker(t *testing.T, e Ensemble, c *Client, id int) *launch.Kafka {
	broker := e[0].Env.NewKafka(fmt.Sprint("broker", id), apache, id)
	broker.Release = "kafka-3.9"
	suite.Must(t, broker.ConfigureZKMode(strings.Join(e.Addresses(), ","), "log.cleaner.enable=false\n"), broker.Launch())
	suite.Eventually(t, func() error {
		if c.Stat(fmt.Sprint("/brokers/ids/", id)).Czxid == 0 || c.Stat("/controller").Czxid == 0 {
			return fmt.Errorf("broker %d does not register", id)
		}
		return nil
	})
	return broker
}
