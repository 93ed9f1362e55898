package mirrorlog

import (
	"errors"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
)

const version = 1

var (
	// ErrVersion means that a later release has written the record.
	ErrVersion = errors.New("the record has an unknown version")
	// ErrMalformed means that the bytes are not a record.
	ErrMalformed = errors.New("the record is malformed")
)

// Encode returns the key's bytes.
func (k Key) Encode() []byte {
	b := kbin.AppendVarint(appendText([]byte{byte(k.Kind)}, k.Topic), k.Partition)
	if k.Kind == KindPosition {
		b = kbin.AppendVarintString(b, k.Group)
	}
	return b
}

// DecodeKey decodes a key of any kind, also an unknown one.
func DecodeKey(key []byte) (Key, error) {
	r := &kbin.Reader{Src: key}
	k := Key{Kind: Kind(r.Int8()), Topic: readText(r), Partition: r.Varint()}
	if k.Kind == KindPosition {
		k.Group = r.VarintString()
	}
	if !r.Ok() {
		return Key{}, ErrMalformed
	}
	return k, nil
}

// Encode returns the record's value.
func (s Status) Encode() []byte {
	b := appendTimes(header(s.TopicID), s.Time, s.CaughtUp, s.Groups)
	b = kbin.AppendVarlong(b, s.Lag)
	b = kbin.AppendVarint(b, s.Stopped)
	b = appendText(b, s.Cause)
	b = appendText(b, s.Problem)
	b = appendText(b, string(s.Omission))
	return appendTimes(b, s.Started)
}

// DecodeStatus decodes a value of StatusPartition.
func DecodeStatus(value []byte) (Status, error) {
	return decode(value, func(r *kbin.Reader) Status {
		s := Status{
			TopicID: r.Uuid(), Time: readTime(r), CaughtUp: readTime(r), Groups: readTime(r),
			Lag: r.Varlong(), Stopped: r.Varint(), Cause: readText(r), Problem: readText(r),
		}
		if len(r.Src) > 0 {
			s.Omission, s.Started = Omission(readText(r)), readTime(r)
		}
		return s
	})
}

// Encode returns the record's value.
func (c Checkpoint) Encode() []byte {
	b := kbin.AppendVarlong(header(c.TopicID), c.Offset)
	b = kbin.AppendVarlong(b, c.Last.End)
	b = kbin.AppendVarint(b, c.Last.LeaderEpoch)
	b = kbin.AppendVarint(b, c.Last.Records)
	b = kbin.AppendUint32(b, c.Last.HeaderSum)
	b = kbin.AppendUint32(b, c.Last.ContentSum)
	b = kbin.AppendVarlong(b, c.CaughtUpMs)
	b = kbin.AppendBool(b, c.FirstCopy)
	b = kbin.AppendVarlong(b, c.SourceEnd)
	if c.Unverified != 0 {
		b = kbin.AppendVarlong(b, c.Unverified)
	}
	return b
}

// DecodeCheckpoint decodes a value of KindCheckpoint.
func DecodeCheckpoint(value []byte) (Checkpoint, error) {
	return decode(value, func(r *kbin.Reader) Checkpoint {
		c := Checkpoint{
			TopicID: r.Uuid(), Offset: r.Varlong(),
			Last: Batch{
				End: r.Varlong(), LeaderEpoch: r.Varint(), Records: r.Varint(),
				HeaderSum: r.Uint32(), ContentSum: r.Uint32(),
			},
			CaughtUpMs: r.Varlong(), FirstCopy: r.Bool(), SourceEnd: r.Varlong(),
		}
		if len(r.Src) > 0 {
			c.Unverified = r.Varlong()
		}
		return c
	})
}

// Encode returns the record's value.
func (s Stop) Encode() []byte {
	b := appendText(appendText(header(s.TopicID), s.Cause), s.Message)
	return kbin.AppendVarlong(b, s.CopyEnd)
}

// DecodeStop decodes a value of KindStop.
func DecodeStop(value []byte) (Stop, error) {
	return decode(value, func(r *kbin.Reader) Stop {
		return Stop{TopicID: r.Uuid(), Cause: readText(r), Message: readText(r), CopyEnd: r.Varlong()}
	})
}

// Encode returns the record's value.
func (p Position) Encode() []byte { return kbin.AppendVarlong(header(p.TopicID), p.Offset) }

// DecodePosition decodes a value of KindPosition.
func DecodePosition(value []byte) (Position, error) {
	return decode(value, func(r *kbin.Reader) Position {
		return Position{TopicID: r.Uuid(), Offset: r.Varlong()}
	})
}

// Encode returns the record's value.
func (p Promotion) Encode() []byte {
	b := appendText(header(p.TopicID), p.Cluster)
	b = appendTimes(b, p.Time, p.CaughtUp, p.Groups)
	b = kbin.AppendBool(b, p.Failover)
	b = kbin.AppendVarint(b, p.Aborted)
	ends := p.Ends[:min(len(p.Ends), maxEnds)]
	b = kbin.AppendVarint(b, int32(len(ends)))
	for _, e := range ends {
		b = kbin.AppendVarlong(b, e.Copy)
		b = kbin.AppendVarlong(b, e.Source)
	}
	b = kbin.AppendUuid(b, p.SourceID)
	b = kbin.AppendBool(b, p.Diverged)
	for _, e := range ends {
		b = kbin.AppendVarlong(b, e.Unstable)
	}
	return b
}

// DecodePromotion decodes a value of KindPromotion.
func DecodePromotion(value []byte) (Promotion, error) {
	return decode(value, func(r *kbin.Reader) Promotion {
		p := Promotion{
			TopicID: r.Uuid(), Cluster: readText(r), Time: readTime(r), CaughtUp: readTime(r), Groups: readTime(r),
			Failover: r.Bool(), Aborted: r.Varint(),
		}
		for n := min(r.Varint(), maxEnds); n > 0 && r.Ok(); n-- {
			p.Ends = append(p.Ends, Ends{Copy: r.Varlong(), Source: r.Varlong()})
		}
		if len(r.Src) > 0 {
			p.SourceID, p.Diverged = r.Uuid(), r.Bool()
			for i := range p.Ends {
				p.Ends[i].Unstable = r.Varlong()
			}
		}
		return p
	})
}

func header(topicID [16]byte) []byte {
	b := append(make([]byte, 0, 64), version)
	return append(b, topicID[:]...)
}

func decode[T any](value []byte, read func(*kbin.Reader) T) (none T, err error) {
	if len(value) == 0 {
		return none, ErrMalformed
	}
	if value[0] != version {
		return none, ErrVersion
	}
	r := &kbin.Reader{Src: value[1:]}
	record := read(r)
	if !r.Ok() {
		return none, ErrMalformed
	}
	return record, nil
}

func cutText(text string) string { return strings.ToValidUTF8(text[:min(len(text), maxTextBytes)], "") }

func appendText(b []byte, text string) []byte { return kbin.AppendVarintString(b, cutText(text)) }

func readText(r *kbin.Reader) string { return cutText(r.VarintString()) }

// appendTimes appends Unix milliseconds, with 0 for the zero time.
func appendTimes(b []byte, times ...time.Time) []byte {
	for _, t := range times {
		b = kbin.AppendVarlong(b, max(t.UnixMilli(), 0))
	}
	return b
}

func readTime(r *kbin.Reader) time.Time {
	if ms := r.Varlong(); ms > 0 {
		return time.UnixMilli(ms)
	}
	return time.Time{}
}
