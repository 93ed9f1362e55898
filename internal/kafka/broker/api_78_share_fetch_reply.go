package broker

import (
	"bytes"
	"slices"

	"github.com/kalda/kalda/internal/disk/seglog"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/sharepartition"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// answer writes the reply. Big ranges stay in their files, as in a Fetch.
func (f *shareFetch) answer(r *wire.Request) {
	told := f.told()
	bytes, copies := 0, copySizes{}
	for _, p := range told {
		if n := p.slice.Len(); n > 0 {
			bytes += n
			copies.add(&p.slice, n)
			p.s.Replica().Traffic.BytesOut.Add(int64(n))
		}
	}
	// Unlike a Fetch's, its records can't wait for the client's turn: they are the member's now. Apache 4.4
	// keeps them back all the same, so that nobody gets them until their locks end, and gives them up after
	// a few times.
	throttle := f.b.quotas.throttleShare(r, bytes)
	o := r.Begin()
	copyEnd := growReply(o, 64*(len(told)+1), copies)
	b := append32(o.B, int32(throttle.Milliseconds()))
	b = append16(b, 0)
	b = appendText(b, "", true)
	b = append32(b, int32(f.rules.Lock.Milliseconds()))
	o.B = appendCount(b, topicsOf(told), true)
	var moved []int32
	for i := 0; i < len(told); {
		end := i
		for end < len(told) && told[end].id.Topic == told[i].id.Topic {
			end++
		}
		o.B = append(o.B, told[i].id.Topic[:]...)
		o.B = appendCount(o.B, end-i, true)
		for ; i < end; i++ {
			f.appendPart(o, told[i], len(o.B) < copyEnd, &moved)
		}
		o.B = append(o.B, 0)
	}
	o.B = append(f.b.appendNodes(o.B, r.Conn, moved), 0)
	r.End(o)
	f.b.m.BytesOut.Add(int64(bytes))
}

// told are the partitions that the reply has, each topic's together: clients take a topic that comes twice
// for one.
func (f *shareFetch) told() []*sharePart {
	var told []*sharePart
	for _, p := range f.parts {
		if p.acked || p.code != kerr.None || len(p.got) > 0 || p.fetch &&
			f.req.ShareSessionEpoch == sharepartition.InitialEpoch {
			told = append(told, p)
		}
	}
	slices.SortStableFunc(told, func(a, b *sharePart) int { return bytes.Compare(a.id.Topic[:], b.id.Topic[:]) })
	return told
}

func topicsOf(parts []*sharePart) (n int) {
	for i, p := range parts {
		if i == 0 || p.id.Topic != parts[i-1].id.Topic {
			n++
		}
	}
	return n
}

func (f *shareFetch) appendPart(o *wire.Out, p *sharePart, room bool, moved *[]int32) {
	b := append32(o.B, p.id.Partition)
	b = append16(b, int16(p.code))
	b = appendText(b, "", true)
	b = append16(b, int16(p.ack.Code))
	b = appendText(b, p.ack.Message, true)
	leader, epoch := int32(0), int32(0)
	if p.code == kerr.NotLeaderOrFollower || p.ack.Code == kerr.NotLeaderOrFollower {
		leader, epoch = f.b.leaderOf("", p.id.Topic, p.id.Partition)
		*moved = append(*moved, leader)
	}
	b = append32(b, leader)
	b = append32(b, epoch)
	b = append(b, 0)
	n := p.slice.Len()
	o.B = appendCount(b, n, true)
	if n > copyLimit && p.slice.File() != nil || n > 0 && !room && p.slice.File() != nil {
		o.File(newFileRange(p.slice))
		p.slice = seglog.Slice{}
	} else if n > 0 {
		f.copy(o, p)
	}
	b = appendCount(o.B, len(p.got), true)
	for _, a := range p.got {
		b = append64(b, a.First)
		b = append64(b, a.Last)
		b = append16(b, a.Deliveries)
		b = append(b, 0)
	}
	o.B = append(b, 0)
}

func (f *shareFetch) copy(o *wire.Out, p *sharePart) {
	at, n := len(o.B), p.slice.Len()
	b, err := p.slice.AppendTo(o.B)
	if err != nil {
		f.b.log.Error("reading the log failed", "partition", p.s.Replica().String(), "error", err)
		b = append(b[:at], make([]byte, n)...) // zeros are no batch: the client sees that they are broken
	}
	o.B = b
	p.slice.Release()
}
