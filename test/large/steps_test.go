//go:build processes

package large

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kalda/kalda/test/hosts"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/operator"
	"github.com/kalda/kalda/test/suite"
)

// size is all that differs between the full and the short form.
type size struct {
	nodes          int
	topics         int           // each has one group
	liveGroups     int           // the groups that have members
	recordPause    time.Duration // between two writes
	scrapeInterval time.Duration
}

var (
	fullSize = size{
		nodes: 30, topics: 1000, liveGroups: 50, recordPause: 20 * time.Millisecond, scrapeInterval: time.Minute,
	}
	shortSize = size{
		nodes: 6, topics: 30, liveGroups: 4, recordPause: 200 * time.Millisecond, scrapeInterval: 10 * time.Second,
	}
)

const (
	racks              = 3 // and the replication factor
	partitionsPerTopic = 10

	// waitLimit is above the ten minutes after which the manual's commands give up, and say why.
	waitLimit = 15 * time.Minute
	// drainLimit allows for 3,000 moves.
	drainLimit = time.Hour
)

// cluster is the state of a run.
type cluster struct {
	*operator.Site
	size
	members    []*node
	removed    []*node
	prometheus *operator.Prometheus
	admin      *kadm.Client
	producer   *producer // nil before the step partitions
	groups     *groups   // nil before the step groups
	timeline   []string  // a row for each step that has ended
}

type step struct {
	name string
	take func(*cluster)
}

var steps = []step{
	{"start", (*cluster).start},
	{"partitions", (*cluster).createPartitions},
	{"groups", (*cluster).createGroups},
	{"restart", (*cluster).restartInTurn},
	{"kill", (*cluster).killRack},
	{"recover", (*cluster).startStopped},
	{"drain", (*cluster).drain},
}

func TestThirtyNodes(t *testing.T) {
	if !hosts.Inside() {
		suite.Must(t, hosts.Rerun(suite.New(t)))
		return
	}
	c := &cluster{Site: operator.New(suite.New(t)).Site("cluster"), size: fullSize}
	if testing.Short() {
		c.size = shortSize
	}
	c.Limit = waitLimit
	c.Pause = 2 * time.Second
	t.Cleanup(c.report)
	c.logMachine()
	for _, s := range steps {
		c.Logf("step %s", s.name)
		began := time.Now()
		s.take(c)
		c.settle()
		settled := time.Now()
		c.Check(s.name+": Prometheus scrapes every node", func() error { return c.awaitScraped(settled) })
		c.logNodes(s.name)
		c.logScrapeCost()
		c.audit(s.name)
		c.logStep(s.name, began, settled)
	}
}

func (c *cluster) start() {
	for id := 1; id <= c.nodes; id++ {
		c.members = append(c.members, c.newNode(id))
	}
	machines := launch.List(c.members, func(n *node) string { return n.host + "@" + n.rack })
	c.Do(initCluster.Naming("kafka1,kafka2,kafka3", machines))
	for _, n := range c.members {
		n.format()
	}
	c.startStopped()
	c.prometheus = c.StartPrometheus(c.scrapeInterval)
	c.admin = c.newAdmin(operator.Login("admin", c.Password("admin.properties")))
	c.Admin(operator.AddUser.Set("PASSWORD", password))
	c.Await(c.grantRights)
}

// startStopped starts the nodes that do not run, all at once.
func (c *cluster) startStopped() {
	stopped := slices.DeleteFunc(slices.Clone(c.members), (*node).Running)
	for _, n := range stopped {
		n.launch()
	}
	for _, n := range stopped {
		n.awaitReady()
	}
}

// createPartitions waits until one piece of the topics is served before it creates the next. The controller
// answers before the brokers have made the folders, and would otherwise get far ahead of them.
func (c *cluster) createPartitions() {
	const topicsAtOnce = 20
	for piece := range slices.Chunk(c.topicNames(), topicsAtOnce) {
		c.Await(func() error { return c.createTopics(piece) })
		c.Await(func() error {
			ends, err := c.admin.ListEndOffsets(c.Ctx, piece...)
			return errors.Join(err, ends.Error())
		})
		c.Logf("the topics up to %s are served", piece[len(piece)-1])
	}
	c.producer = c.startProducer()
}

// createTopics can be repeated after a timeout.
func (c *cluster) createTopics(names []string) error {
	responses, err := c.admin.CreateTopics(c.Ctx, partitionsPerTopic, racks, nil, names...)
	for _, r := range responses {
		if r.Err != nil && !errors.Is(r.Err, kerr.TopicAlreadyExists) {
			return fmt.Errorf("creating %s: %w: %s", r.Topic, r.Err, r.ErrMessage)
		}
	}
	return err
}

func (c *cluster) createGroups() { c.groups = c.startGroups() }

func (c *cluster) restartInTurn() {
	for _, n := range c.members {
		asked := time.Now()
		c.Admin(operator.CanStop.Set("ID", n.id))
		agreed := time.Now()
		n.stop()
		stopped := time.Now()
		n.launch()
		n.awaitReady()
		c.Logf("%s: can-stop took %.1f s, the stop %.1f s, and the start %.1f s", n.Name,
			agreed.Sub(asked).Seconds(), stopped.Sub(agreed).Seconds(), time.Since(stopped).Seconds())
	}
}

var leaderRow = regexp.MustCompile(`(?m)^(\d+)\s.*\sLeader\s*$`)

func (c *cluster) killRack() {
	voters := c.Admin(operator.ListVoters)
	row := leaderRow.FindStringSubmatch(voters)
	if row == nil {
		c.T.Fatalf("FAIL the quorum has no leader:\n%s", voters)
	}
	leader, err := strconv.Atoi(row[1])
	suite.Must(c.T, err)
	rack := rackOf(leader)
	c.Logf("killing %s, where node %d is the active controller", rack, leader)
	victims := slices.DeleteFunc(slices.Clone(c.members), func(n *node) bool { return n.rack != rack })
	suite.Must(c.T, launch.Each(victims, (*node).kill))
}

// drain removes the last node of each rack. In the short form, two of them are voters.
func (c *cluster) drain() {
	staying, leaving := c.members[:c.nodes-racks], c.members[c.nodes-racks:]
	var ids []int
	for _, n := range leaving {
		ids = append(ids, n.id)
	}
	c.Admin(forBrokers(operator.PlanDrain, ids))
	c.follow("decommission", c.WithProfile(forBrokers(operator.Drain, ids)))
	for _, n := range leaving {
		c.Admin(operator.CanStop.Set("ID", n.id))
		n.stop()
	}
	c.Admin(forBrokers(operator.Unregister, ids))
	for _, n := range leaving {
		c.Do(operator.RemoveNode.Naming("kafka4", n.host))
	}
	c.members, c.removed = staying, leaving
	c.prometheus.Reload()
}

// follow runs a long command, and logs its progress meanwhile.
func (c *cluster) follow(name string, command operator.Command) {
	p := c.Serve(name, command)
	p.ExitExpected = true
	suite.Must(c.T, c.Poll(drainLimit, func() error {
		if p.Running() {
			return fmt.Errorf("%s still runs: %s", name, lastLine(p.Log()))
		}
		return nil
	}))
	c.Logf("%s has ended:\n%s", name, p.LogTail())
	suite.Must(c.T, p.ExitError())
}
