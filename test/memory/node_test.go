//go:build processes

package memory

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// node is a server with a probe that asks it for metadata all the time.
type node struct {
	*launch.Kafka
	addr    string
	stop    chan struct{} // closed to end the probe
	probing sync.WaitGroup

	// The probe's results, valid when it has ended.
	probes, failures int
	slowest          time.Duration
	lastErr          error
}

// start runs a node with the memory limit and further settings, and creates the topic t.
func start(e *suite.Env, partitions int32, topic map[string]string, settings ...string) (*node, error) {
	k := e.NewKafka(fmt.Sprint("node", len(e.Processes())), launch.Kalda, 1)
	suite.Must(e.T, k.ConfigureSingle(fmt.Sprintf("socket.listen.backlog.size=4096\nkalda.memory.limit=%d\n%s",
		*limit, strings.Join(settings, "\n"))), k.Start())
	client, err := k.NewClient()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	configs := map[string]*string{}
	for key, value := range topic {
		configs[key] = &value
	}
	if _, err := kadm.NewClient(client).CreateTopic(e.Ctx, partitions, 1, configs, "t"); err != nil {
		return nil, err
	}
	n := &node{Kafka: k, addr: k.Address(), stop: make(chan struct{})}
	n.probing.Go(n.probe)
	return n, nil
}

// peakBytes returns the highest resident memory so far, or 0 if the node has exited.
func (n *node) peakBytes() int64 {
	kib, _ := n.PeakResidentKiB()
	return kib << 10
}

func (n *node) residentBytes() int64 {
	kib, _ := n.ResidentKiB()
	return kib << 10
}

// probe asks for metadata on a connection of its own, again and again.
func (n *node) probe() {
	c := &client{}
	for {
		select {
		case <-n.stop:
			c.close()
			return
		case <-time.After(100 * time.Millisecond):
		}
		began := time.Now()
		err := c.ask(n.addr)
		n.probes++
		if err != nil {
			n.failures++
			n.lastErr = err
			c.close()
			c = &client{}
		}
		n.slowest = max(n.slowest, time.Since(began))
	}
}

// finish stops the node, and checks its peak memory and the probe.
func (n *node) finish() error {
	close(n.stop)
	n.probing.Wait()
	rss, errPeak := n.PeakResidentKiB()
	rss <<= 10
	err := errors.Join(errPeak, n.Stop(syscall.SIGTERM))
	fmt.Printf("  peak RSS %d MiB of %d; %d probes, %d failed, slowest %d ms\n", rss>>20, *limit>>20,
		n.probes, n.failures, n.slowest.Milliseconds())
	switch {
	case err != nil:
		return err
	case rss > *limit:
		return fmt.Errorf("%d MiB resident", rss>>20)
	case n.failures > 0 || n.probes == 0:
		return fmt.Errorf("%d of %d probes failed: %w", n.failures, n.probes, n.lastErr)
	}
	return nil
}
