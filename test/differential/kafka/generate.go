package main

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// profile is the mix of requests in an episode: a weight for each family.
type profile struct {
	name                                                    string
	classic, consumer, offsets, admin, transactions, topics int
	// usesRegex lets members subscribe by expression. Such a profile changes no topics, because the nodes
	// match expressions again on a timer.
	usesRegex bool
}

func profiles() []profile {
	return []profile{
		{name: "classic", classic: 16, offsets: 3, admin: 1},
		{name: "consumer", consumer: 30, offsets: 7, admin: 2, topics: 1},
		{name: "regex", consumer: 14, classic: 2, offsets: 3, admin: 1, usesRegex: true},
		{name: "migration", classic: 22, consumer: 10, offsets: 5, admin: 2, topics: 1},
		{name: "transactions", transactions: 18, offsets: 1},
		{name: "transactions in groups", transactions: 12, classic: 3, consumer: 2, offsets: 2, admin: 1},
		{name: "topics", topics: 12, offsets: 4, transactions: 3, admin: 1},
		{name: "everything", classic: 4, consumer: 4, offsets: 4, admin: 1, transactions: 6, topics: 2},
	}
}

type choice struct {
	weight   int
	generate func() kmsg.Request
}

func (e *episode) choose(choices ...choice) kmsg.Request {
	total := 0
	for _, c := range choices {
		total += c.weight
	}
	n := e.IntN(total)
	return choices[slices.IndexFunc(choices, func(c choice) bool {
		n -= c.weight
		return n < 0
	})].generate()
}

func (e *episode) generate() kmsg.Request {
	p := e.profile
	return e.choose(
		choice{p.classic, e.classicRequest}, choice{p.consumer, e.consumerHeartbeat},
		choice{p.offsets, e.offsetRequest}, choice{p.admin, e.groupAdminRequest},
		choice{p.transactions, e.transactionRequest}, choice{p.topics, e.topicRequest})
}

func pick[T any](e *episode, values ...T) T { return values[e.IntN(len(values))] }

// rarely returns usual, or with the given percentage one of the others.
func rarely[T any](e *episode, percent int, usual T, others ...T) T {
	if e.percent(percent) {
		return pick(e, others...)
	}
	return usual
}

// subset keeps each value with the given percentage. The result is not nil.
func subset[T any](e *episode, percent int, values ...T) []T {
	return slices.DeleteFunc(append([]T{}, values...), func(T) bool { return !e.percent(percent) })
}

func (e *episode) percent(n int) bool { return e.IntN(100) < n }

// version favors the newest version of a range.
func (e *episode) version(oldest, newest int16) int16 {
	return rarely(e, 60, newest, oldest+int16(e.IntN(int(newest-oldest)+1)))
}

func (e *episode) instance() *string { return new(fmt.Sprint("i", e.IntN(3))) }

// speaker returns one of the members that satisfy ok, usually with its true identity and epoch.
func (e *episode) speaker(ok func(member) bool) member {
	m := member{id: "nobody", epoch: 1}
	all := e.group.members()
	if fitting := slices.DeleteFunc(slices.Clone(all), func(m member) bool { return !ok(m) }); len(fitting) > 0 {
		m = rarely(e, 5, pick(e, fitting...), all...)
	} else if len(all) > 0 {
		m = pick(e, all...)
	}
	m.id = rarely(e, 5, m.id, append([]string{"", "nobody"}, e.group.seen...)...)
	m.instance = rarely(e, 5, m.instance, nil, e.instance())
	m.epoch = rarely(e, 12, m.epoch, m.epoch-1, m.epoch-1, m.epoch-2, m.epoch+1, 0, -1)
	return m
}

func anyMember(member) bool { return true }

// groupID is rarely the empty id, which only requests that cannot create a group may use: all episodes share it.
func (e *episode) groupID() string { return rarely(e, 2, e.group.id, "", e.prefix+"absent") }

// topicNames are the episode's topics. The last does not exist at first.
func (e *episode) topicNames() []string {
	return []string{e.prefix + "t0", e.prefix + "t1", e.prefix + "t2"}
}

func (e *episode) topicName() string { return e.topicNames()[rarely(e, 8, e.IntN(2), 2)] }

func (e *episode) topic(name string) kmsg.MetadataResponseTopic {
	for _, t := range e.topics {
		if text(t.Topic) == name && t.ErrorCode == 0 {
			return t
		}
	}
	return kmsg.MetadataResponseTopic{TopicID: unknownTopicID}
}

// topicID is usually the topic's present id, and rarely that of a deleted topic.
func (e *episode) topicID(name string) [16]byte {
	deleted := slices.DeleteFunc(slices.Clone(e.topicIDs), func(id [16]byte) bool {
		return slices.ContainsFunc(e.topics, func(t kmsg.MetadataResponseTopic) bool { return t.TopicID == id })
	})
	return rarely(e, 5, e.topic(name).TopicID, append(deleted, unknownTopicID)...)
}

func (e *episode) someTopics() []string {
	return rarely(e, 25, []string{e.topicName()}, e.topicNames()[:2], e.topicNames())
}

func (e *episode) partition() int32 { return rarely(e, 6, e.Int32N(2), 2, 9, -1) }

func (e *episode) somePartitions() []int32 {
	return rarely(e, 30, []int32{e.partition()}, []int32{0, 1}, []int32{1, 0}, []int32{0, 1, 2})
}
