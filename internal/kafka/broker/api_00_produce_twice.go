package broker

import (
	"hash/maphash"
	"slices"
)

// said is what a request has for a partition.
type said struct {
	n       int32
	records []byte
}

// once leaves each topic and each partition in the request one time, with the records that came last for it:
// Apache's broker overwrites the others, and answers once. No client asks so, so only the check is quick.
func (q *produce) once() {
	if !q.repeats() {
		return
	}
	type place struct {
		topic int
		n     int32
	}
	var topics []produceTopic
	var parts [][]said
	topicAt, partAt := map[string]int{}, map[place]int{}
	for i := range q.topics {
		t := &q.topics[i]
		at, known := topicAt[string(q.key(t))]
		if !known {
			at = len(topics)
			topicAt[string(q.key(t))] = at
			topics, parts = append(topics, *t), append(parts, nil)
		}
		for j := t.first; j < t.first+t.n; j++ {
			p := &q.parts[j]
			k, known := partAt[place{at, p.n}]
			if !known {
				k = len(parts[at])
				partAt[place{at, p.n}] = k
				parts[at] = append(parts[at], said{n: p.n})
			}
			parts[at][k].records = p.records
		}
	}
	end := 0
	for i := range topics {
		topics[i].first, topics[i].n = end, len(parts[i])
		for _, s := range parts[i] {
			q.parts[end].n, q.parts[end].records = s.n, s.records
			end++
		}
	}
	for i := end; i < len(q.parts); i++ {
		q.parts[i].records = nil
	}
	q.topics, q.parts = topics, q.parts[:end]
}

var repeatSeed = maphash.MakeSeed()

// repeats tells whether something may be there twice.
func (q *produce) repeats() bool {
	if len(q.topics) < 2 && len(q.parts) < 2 {
		return false
	}
	q.keys = q.keys[:0]
	for i := range q.topics {
		q.keys = append(q.keys, maphash.Bytes(repeatSeed, q.key(&q.topics[i])))
	}
	if twice(q.keys) {
		return true
	}
	for i := range q.topics {
		t := &q.topics[i]
		q.keys = q.keys[:0]
		for j := t.first; j < t.first+t.n; j++ {
			q.keys = append(q.keys, uint64(q.parts[j].n))
		}
		if twice(q.keys) {
			return true
		}
	}
	return false
}

// twice sorts keys, and tells whether one is there more than once.
func twice(keys []uint64) bool {
	slices.Sort(keys)
	for i := 1; i < len(keys); i++ {
		if keys[i] == keys[i-1] {
			return true
		}
	}
	return false
}

// key is what the request names a topic by.
func (q *produce) key(t *produceTopic) []byte {
	if q.version >= 13 {
		return t.id[:]
	}
	return t.name
}
