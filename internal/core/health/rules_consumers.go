package health

import (
	"fmt"
	"slices"
	"time"
)

// maxGroupFindings bounds the groups that get a finding of their own, for each name. One more finding counts
// the rest.
const maxGroupFindings = 10

var consumerStates = []Name{ConsumerLostRecords, ConsumerNearLoss, ConsumerStuck}

// ConcernsConsumers reports whether a finding is about a group's position, and not about the cluster.
func (n Name) ConcernsConsumers() bool { return slices.Contains(consumerStates, n) }

// Tenant is a Viewer who may not learn about the nodes. It gets only the findings about its own consumers.
type Tenant struct{ Viewer }

// Consumers is what an observer has found out about the groups.
type Consumers struct {
	Groups  []Group // only with positions that are in use
	Failure string  // why some may be missing
}

func (c *Cluster) tenantFindings(tenant Tenant) []Finding {
	withoutAddress := &Cluster{Consumers: c.Consumers, NeedsProfile: true}
	e := &evaluation{Cluster: withoutAddress, viewer: tenant}
	for _, state := range consumerStates {
		e.addGroupsIn(state)
	}
	return e.sorted()
}

// checkConsumers runs after the rules about faults, which explain why some groups could not be examined.
func (e *evaluation) checkConsumers() {
	hasFault := slices.ContainsFunc(e.findings, func(f *Finding) bool { return f.Severity > Info })
	if why := e.Consumers.Failure; why != "" && !hasFault {
		if e.viewer != nil { // The text may name a topic.
			why = "a request has failed; the doctor tells why"
		}
		e.gaps.add("the cluster", Gap{Unavailable, "some consumers", why})
	}
	for _, state := range consumerStates {
		if unlisted := e.addGroupsIn(state); unlisted > 0 {
			e.addMargin(subject{where: "the cluster"}, state,
				fmt.Sprint("groups in this state that are not listed: ", unlisted),
				"List the groups with "+e.command("consumer-groups", "--describe --all-groups")+".")
		}
	}
}

// addGroupsIn adds a finding for each group in a state. It counts the groups that are too many, or hidden.
func (e *evaluation) addGroupsIn(state Name) (unlisted int) {
	listed := 0
	for _, g := range e.Consumers.Groups {
		var visible []Position
		affected := false
		for _, p := range g.Positions {
			if g.State(&p) != state {
				continue
			}
			affected = true
			if e.viewer == nil || e.viewer.SeesGroup(g.Name) && e.viewer.SeesTopic(p.Topic) {
				visible = append(visible, p)
			}
		}
		if len(visible) > 0 && listed < maxGroupFindings {
			e.addGroup(state, &g, visible)
			listed++
		} else if affected {
			unlisted++
		}
	}
	return unlisted
}

func (e *evaluation) addGroup(state Name, g *Group, positions []Position) {
	var partitions examples
	var lost int64
	oldest := positions[0]
	for _, p := range positions {
		partitions.add(p.String())
		lost += p.lost()
		if p.Age > oldest.Age {
			oldest = p
		}
	}
	tool := "consumer-groups"
	if g.IsShare {
		tool = "share-groups"
	}
	describe := e.command(tool, "--describe --group "+shellWord(g.Name, "GROUP"))
	group := subject{where: fmt.Sprintf("group %.100q", g.Name)}
	add := func(cause, next string) {
		if g.Shortened {
			cause += "; its other partitions are not listed"
		}
		e.addMargin(group, state, cause, next)
	}
	if state == ConsumerLostRecords {
		add(
			fmt.Sprintf("%s has lost records of %s: up to %d were deleted before it had committed them", group, &partitions, lost),
			"Tell the application's owners, and note the offsets before its consumers move on: "+describe+".")
		return
	}
	if state == ConsumerNearLoss {
		evidence, setting := oldest.nearestLimit()
		arguments := fmt.Sprintf("--alter --topic %s --add-config %s", shellWord(oldest.Topic, "TOPIC"), setting)
		add(fmt.Sprintf("%s is about to lose records of %s: %s", group, &partitions, evidence),
			"Start or repair its consumers. If the disks have room, gain time with "+e.command("configs", arguments)+".")
		return
	}
	verdict := "stuck"
	if oldest.History == nil {
		verdict = "stuck or far behind"
	}
	add(fmt.Sprintf("%s is %s in %s: a record has waited for %v", group, verdict, &partitions, oldest.Age.Round(time.Second)),
		"Read the log of the consumer that has these partitions. Find it with "+describe+".")
}

// nearestLimit says which limit of the retention is near, and returns a setting that moves it away.
func (p *Position) nearestLimit() (evidence, setting string) {
	if p.nearsTimeLimit() {
		limit := time.Duration(p.Ms) * time.Millisecond
		return fmt.Sprintf("its next record is %v old, and the topic keeps %v", p.Age.Round(time.Second), limit),
			fmt.Sprint("retention.ms=", 2*max(limit, p.Age.Round(time.Minute)).Milliseconds())
	}
	return fmt.Sprintf("about %d bytes are unread, and a partition keeps %d", p.UnreadBytes, p.Bytes),
		fmt.Sprint("retention.bytes=", 2*max(p.Bytes, p.UnreadBytes))
}
