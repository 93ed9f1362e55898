package kraft

import (
	"maps"
	"slices"
	"time"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/record"
)

// observerSession is how long DescribeQuorum lists an observer that doesn't fetch.
const observerSession = 300 * time.Second

// maxObservers bounds the observers that a leader tracks. Further ones are served but not listed.
const maxObservers = 10000

// recordOverhead is about how many bytes a record takes beside its value.
const recordOverhead = 14

// maxScratchRecords bounds the memory that Append keeps between calls.
const maxScratchRecords = 1024

// leadership is what a leader knows.
type leadership struct {
	start     Offset // of the LeaderChange record: committed is only what follows one of this epoch's own
	known     bool   // the high watermark has moved in this epoch
	replicas  []*replica
	observers map[Key]*replica
	beginAt   time.Time
	checkAt   time.Time   // when to resign unless a majority has fetched; zero with a sole voter
	active    map[ID]bool // voters that have fetched since checkAt was set
	parked    []parkedFetch
	change    *voterChange
	reported  map[ID]Voter   // kraft.version 0: what each voter has said of itself
	scratch   []batch.Record // reused by Append

	transfer   *transfer
	reads      []pendingRead // oldest first
	readOffset Offset        // the high watermark that the latest read was given
}

// replica is what a leader knows of one voter or observer.
type replica struct {
	key      Key
	end      Offset // NoOffset before its first fetch
	fetched  time.Time
	caughtUp time.Time
	sawEnd   Offset // the leader's end at the fetch before

	confirmedTag uint64 // of the latest BeginQuorumEpoch that it accepted
}

func (l *leadership) replica(id ID) *replica {
	for _, r := range l.replicas {
		if r.key.ID == id {
			return r
		}
	}
	return &replica{end: NoOffset}
}

// becomeLeader opens the epoch with a LeaderChange record.
func (c *Core) becomeLeader() {
	granted := c.votes
	c.move(Leader, "elected")
	c.leader, c.at = c.cfg.Self.ID, c.cfg.Endpoints
	c.lead = &leadership{
		start: c.log.End, observers: map[Key]*replica{}, beginAt: c.now, active: map[ID]bool{},
		reported: map[ID]Voter{},
	}
	c.lead.trackVoters(c.voters())
	c.restartCheck()
	c.appendControl(c.openingRecords(granted))
}

// openingRecords are LeaderChange and, where the voter set isn't in the log yet or wrong about this node, the
// voter set.
func (c *Core) openingRecords(granted map[ID]bool) ([]batch.Record, []Control) {
	voters, at := c.history.latest()
	change := record.LeaderChange{Leader: c.cfg.Self.ID}
	for _, v := range voters {
		change.Voters = append(change.Voters, v.ReplicaKey)
		if granted[v.ID] {
			change.Grants = append(change.Grants, v.ReplicaKey)
		}
	}
	recs := []batch.Record{controlRecord(record.ControlLeaderChange, change.Encode())}
	control := []Control{{Offset: c.log.End, Version: -1, LeaderVoters: sortedIDs(change.Voters)}}
	if c.history.version() < 1 {
		return recs, control
	}
	self := findVoter(voters, c.cfg.Self)
	fresh := self == nil || len(c.cfg.Endpoints) == 0 || slices.Equal(self.Endpoints, c.cfg.Endpoints)
	if at != NoOffset && fresh {
		return recs, control
	}
	voters = slices.Clone(voters)
	for i := range voters {
		if !fresh && matches(&voters[i], c.cfg.Self) {
			voters[i].Endpoints = c.cfg.Endpoints
		}
	}
	recs = append(recs,
		controlRecord(record.ControlKRaftVersion, record.EncodeKRaftVersion(c.history.version())),
		controlRecord(record.ControlKRaftVoters, record.EncodeKRaftVoters(voters)))
	return recs, append(control, Control{Offset: c.log.End + 1, Version: c.history.version()},
		Control{Offset: c.log.End + 2, Voters: voters, Version: -1})
}

func controlRecord(t record.ControlType, value []byte) batch.Record {
	return batch.Record{Key: record.ControlKey(t), Value: value}
}

func (c *Core) appendControl(recs []batch.Record, control []Control) {
	c.appendBatch(recs, true, control)
}

// Append adds one batch of data records to the leader's log and says where it ends; false when not leader.
// The batch leaves with the next Drain.
func (c *Core) Append(now time.Time, records [][]byte) (last Offset, ok bool) {
	if c.role != Leader || c.lead.transfer != nil || len(records) == 0 || c.out.Fatal != nil {
		return NoOffset, false
	}
	c.now = now
	recs := slices.Grow(c.lead.scratch, len(records))[:len(records)]
	for i, r := range records {
		recs[i] = batch.Record{Value: r}
	}
	c.appendBatch(recs, false, nil)
	if cap(recs) <= maxScratchRecords {
		clear(recs)
		c.lead.scratch = recs[:0]
	}
	return c.log.End - 1, true
}

func (c *Core) appendBatch(recs []batch.Record, control bool, ctl []Control) {
	size := batch.HeaderSize
	for i := range recs {
		size += len(recs[i].Value) + recordOverhead
		recs[i].OffsetDelta = int32(i)
	}
	m := batch.NoProducer(c.log.End, c.epoch, c.now.UnixMilli())
	m.Control = control
	data, err := batch.Build(make([]byte, 0, size), m, recs)
	if err != nil {
		panic("kraft: an uncompressed batch can't fail: " + err.Error())
	}
	b := Batch{Base: c.log.End, Epoch: c.epoch, Data: data, Control: ctl}
	b.Last = b.Base + Offset(len(recs)) - 1
	c.history.add(ctl)
	c.log.append(&b)
	c.out.Disk = append(c.out.Disk, Append{b})
}

func (c *Core) pollLeader() {
	if !c.lead.checkAt.IsZero() && !c.now.Before(c.lead.checkAt) {
		c.becomeResigned("a majority of the voters is silent")
		return
	}
	if !c.now.Before(c.lead.beginAt) {
		c.lead.beginAt = c.now.Add(c.cfg.FetchTimeout / 2)
		c.sendBegin()
	}
}

// sendBegin tells those voters that this node leads who haven't fetched for a while.
func (c *Core) sendBegin() {
	for i := range c.voters() {
		v := &c.voters()[i]
		if v.ID == c.cfg.Self.ID || c.now.Sub(c.lead.replica(v.ID).fetched) < c.cfg.FetchTimeout/2 {
			continue
		}
		c.sendBeginTo(v)
	}
}

func (c *Core) sendBeginTo(v *Voter) {
	c.sendToVoter(v, &BeginRequest{
		Voter: v.ReplicaKey, Leader: c.cfg.Self.ID, Epoch: c.epoch, At: c.cfg.Endpoints,
	})
}

func (c *Core) restartCheck() {
	clear(c.lead.active)
	c.lead.checkAt = time.Time{}
	if len(c.voters()) > 1 || !c.isVoter() {
		c.lead.checkAt = c.now.Add(c.cfg.FetchTimeout * 3 / 2)
	}
}

// sign notes a sign of life of a voter.
func (c *Core) sign(k Key) {
	voters := c.voters()
	if findVoter(voters, k) == nil {
		return
	}
	c.lead.active[k.ID] = true
	n := len(c.lead.active)
	if c.isVoter() {
		n++
	}
	if n > len(voters)/2 {
		c.restartCheck()
	}
}

// settle moves the high watermark and answers the fetches that waited for something.
func (c *Core) settle() {
	c.commit()
	c.advanceChange()
	c.advanceReads()
	c.unpark()
	if !c.isVoter() && c.lead.known && c.votersCommitted() {
		c.becomeResigned("removed from the voters")
		c.poll()
		return
	}
	c.advanceTransfer()
}

// commit moves the high watermark to what a majority holds, once that includes a record of this epoch.
// This node counts with what is on its disk.
func (c *Core) commit() {
	voters := c.voters()
	ends := make([]Offset, 0, 8)
	for i := range voters {
		end := c.lead.replica(voters[i].ID).end
		if matches(&voters[i], c.cfg.Self) {
			end = c.synced
		}
		ends = append(ends, end)
	}
	slices.Sort(ends)
	candidate := ends[len(ends)-1-len(ends)/2]
	if candidate <= c.lead.start && c.cfg.Canary != CanaryOldEpochs {
		return
	}
	if candidate > c.hw {
		c.hw, c.lead.known = candidate, true
	} else if candidate == c.hw {
		c.lead.known = true
	}
	if c.lead.known {
		c.heardHW(c.hw)
	}
}

// heardHW takes a leader's high watermark. Everything that was ever known to be committed lies below it.
func (c *Core) heardHW(hw Offset) {
	if c.learned == NoOffset {
		c.learned = hw
	}
}

func (c *Core) reportedHW() Offset {
	if c.lead != nil && !c.lead.known {
		return NoOffset
	}
	return c.hw
}

// progress records where a replica is: its fetch position acknowledges everything below.
func (c *Core) progress(k Key, offset Offset) {
	r := c.lead.observers[k]
	if findVoter(c.voters(), k) != nil && !c.isDuplicate(k) {
		r = c.lead.replica(k.ID)
		r.key = k
		delete(c.lead.observers, k)
		c.sign(k)
		if c.cfg.Canary == CanaryFetchConfirmsRead {
			c.lastTag++
			r.confirmedTag = c.lastTag
		}
	} else if r == nil {
		r = &replica{key: k}
		if c.expireObservers(); len(c.lead.observers) < maxObservers {
			c.lead.observers[k] = r
		}
	}
	if offset >= c.log.End {
		r.caughtUp = c.now
	} else if !r.fetched.IsZero() && offset >= r.sawEnd {
		r.caughtUp = r.fetched
	}
	r.end, r.fetched, r.sawEnd = offset, c.now, c.log.End
}

// isDuplicate reports whether a second node fetches under the id of a static voter. Only the first counts
// while it keeps fetching, or one voter's acknowledgements would be spread over two disks.
func (c *Core) isDuplicate(k Key) bool {
	r := c.lead.replica(k.ID)
	if matches(&Voter{ReplicaKey: r.key}, k) || c.now.Sub(r.fetched) >= c.cfg.FetchTimeout {
		return false
	}
	c.warn("node.id %d fetches with a second directory id: its disk was replaced, or two nodes share it", k.ID)
	return true
}

func (c *Core) expireObservers() {
	maps.DeleteFunc(c.lead.observers, func(_ Key, o *replica) bool {
		return c.now.Sub(o.fetched) > observerSession
	})
}
