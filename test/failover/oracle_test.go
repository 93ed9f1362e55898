//go:build processes

package failover

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// What the victim is for a group's partition of __consumer_offsets.
const (
	follower    = "follower"
	coordinator = "coordinator"
)

// consumer is one consumer, and what it has done so far.
type consumer struct {
	program *program
	mode    string
	role    string // of the victim
	group   string // LIBRARY-MODE-ROLE-WAVE-NUMBER

	progress  [partitions]int // how many values after the committed offset it has passed
	incidents []string
}

func (c *consumer) note(format string, args ...any) {
	incident := fmt.Sprintf(format, args...)
	if !slices.Contains(c.incidents, incident) {
		c.incidents = append(c.incidents, incident)
	}
}

// read checks one record. Delivery is at least once, so a value may repeat.
func (c *consumer) read(record string) {
	var partition, value int
	if _, err := fmt.Sscan(record, &partition, &value); err != nil {
		c.note("read the malformed record %q", record)
		return
	}
	next := committed + c.progress[partition]
	switch {
	case value > next:
		c.note("skipped from %d to %d in partition %d", next, value, partition)
	case value < committed:
		c.note("read partition %d below its committed offset", partition)
	}
	c.progress[partition] = max(next, value+1) - committed
}

// reached checks that the consumer has passed the values below end in every partition.
func (c *consumer) reached(end int) error {
	for partition, progress := range c.progress {
		if committed+progress < end {
			return fmt.Errorf("%s is at %d of %d in partition %d", c.group, committed+progress, end, partition)
		}
	}
	return nil
}

// exemptions are the incidents that runs with -node apache show too. They follow from a coordinator or leader
// that moves or does not answer, so they hold for every fault.
var exemptions = []struct {
	group, incident string // regular expressions
	apacheOnly      bool
}{
	// aiokafka ignores the group's error in an OffsetFetch response. Kalda repeats it for each partition.
	{group: `^aiokafka-assign-coordinator-`, incident: fmt.Sprintf("^skipped from %d ", committed), apacheOnly: true},
	// librdkafka passes this error to the application.
	{
		group:    `^librdkafka-assign-(follower-during|coordinator-(during|after))`,
		incident: `^died: .*code=NOT_COORDINATOR.*Failed to fetch committed offsets`,
	},
	// These calls of sarama give up after a few attempts, with whichever error came last.
	{group: `^sarama-assign-\w+-(during|after)`, incident: `^died: ConsumePartition: `},
	{group: `^sarama-assign-coordinator-(during|after)`, incident: `^died: ManagePartition: `},
	{group: `^sarama-subscribe-coordinator-`, incident: `^died: Consume: `},
}

func isExempt(group, incident string) bool {
	for _, x := range exemptions {
		if x.apacheOnly && *suite.Node != launch.Apache {
			continue
		}
		if regexp.MustCompile(x.group).MatchString(group) && regexp.MustCompile(x.incident).MatchString(incident) {
			return true
		}
	}
	return false
}
