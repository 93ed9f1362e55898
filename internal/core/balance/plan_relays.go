package balance

import "slices"

// relayLeaders finds the chains that a leaderGraph misses when it evens out all leaders. In them a broker
// relays: it takes one leadership of a topic and passes on another, so it does not matter how many it has.
// The search reads partitions rather than pairs of brokers, and is therefore kept for the last few chains.
func (l *layout) relayLeaders() {
	if l.spread(leadersOf) <= 1 {
		return
	}
	s := &relaySearch{shares: map[shareID]*share{}, byBroker: make([][]*share, len(l.brokers))}
	for _, p := range l.parts {
		if p.movable && len(p.at) > 1 {
			s.add(p)
		}
	}
	for givers := slices.Clone(l.open); len(givers) > 0 && l.spread(leadersOf) > 1; {
		from := slices.MaxFunc(givers, func(a, b *broker) int { return a.Leaders - b.Leaders })
		last := s.search(from)
		if last == nil {
			givers = slices.DeleteFunc(givers, func(b *broker) bool { return s.reached[b.index] })
		}
		for h := last; h != nil && h.part != nil; h = h.previous {
			h.part.prefer(h.to)
			s.add(h.part)
		}
	}
}

type shareID struct {
	topic  *topic
	leader *broker
}

// share has the partitions of a topic that one broker leads, or has led.
type share struct {
	parts []*part
	// search is the last search that visited it, and level the highest with which that one did.
	search, level int
}

// handover is a link of a chain. The first has no partition, and names the broker that gives.
type handover struct {
	part     *part
	to       *broker
	previous *handover
}

type relaySearch struct {
	shares   map[shareID]*share
	byBroker [][]*share
	searches int
	reached  []bool // by broker index, whether a chain of the last search can end there
}

func (s *relaySearch) add(p *part) {
	id := shareID{p.topic, p.at[0]}
	led := s.shares[id]
	if led == nil {
		led = &share{}
		s.shares[id] = led
		s.byBroker[id.leader.index] = append(s.byBroker[id.leader.index], led)
	}
	led.parts = append(led.parts, p)
}

// search returns the last link of a chain to a broker with at least two leaderships fewer, or nil.
func (s *relaySearch) search(from *broker) *handover {
	s.searches++
	s.reached = make([]bool, len(s.byBroker))
	s.reached[from.index] = true
	for queue := []*handover{{to: from}}; len(queue) > 0; queue = queue[1:] {
		for _, led := range s.byBroker[queue[0].to.index] {
			for _, end := range s.extend(queue[0], led.parts[0].topic) {
				if from.Leaders-end.to.Leaders > 1 {
					return end
				}
				queue = append(queue, end)
			}
		}
	}
	return nil
}

// extend continues a chain within one topic. It returns the chains to the brokers that were not reached
// before, and that lead less of the topic than the broker at which it starts.
func (s *relaySearch) extend(start *handover, t *topic) (ends []*handover) {
	level := t.ledBy(start.to)
	if !s.visit(shareID{t, start.to}, level) {
		return nil
	}
	for queue := []*handover{start}; len(queue) > 0; queue = queue[1:] {
		h := queue[0]
		for _, p := range s.shares[shareID{t, h.to}].parts {
			for _, b := range p.at[1:] {
				if p.at[0] != h.to || !p.mayLead(b) {
					continue
				}
				if !s.reached[b.index] && t.ledBy(b) < level {
					s.reached[b.index] = true
					ends = append(ends, &handover{p, b, h})
				}
				if s.visit(shareID{t, b}, level) {
					queue = append(queue, &handover{p, b, h})
				}
			}
		}
	}
	return ends
}

// visit marks a share, and reports whether it can lead to anything that this search has not seen.
func (s *relaySearch) visit(id shareID, level int) bool {
	led := s.shares[id]
	if led == nil || led.search == s.searches && led.level >= level {
		return false
	}
	led.search, led.level = s.searches, level
	return true
}
