package mirrorlog

import "strings"

// Omission says why a selected topic, or a part of it, is not being copied. It is empty if nothing is left
// out. A stopped partition has a Stop instead.
type Omission string

// The omissions. A mirror keeps trying after the first three; the others need an operator.
const (
	Missing    Omission = "missing"     // the destination lacks the topic, or some of its partitions
	Unreadable Omission = "unreadable"  // a cluster denies access, or the source does not tell what it has
	Incomplete Omission = "incomplete"  // records arrive, but share groups, schemas or an audit keep failing
	Refused    Omission = "refused"     // the destination has another topic of its name, or does not take it
	FailedOver Omission = "failed-over" // the copy was made writable, but the source lives on
	Stranded   Omission = "stranded"    // the copy was made writable, and lacks records of the source
)

// IsRetried reports whether the omission can end without an operator.
func (o Omission) IsRetried() bool { return o == Missing || o == Unreadable || o == Incomplete }

// OmissionKey is the key, in StatusPartition, of the Status of a selected topic that is no mirror of that
// source. It may be another source's, whose Status has the plain name as its key.
type OmissionKey struct{ Topic, Cluster string }

// Encode returns the key's bytes. No topic's name has a space, so release 0.4.0 passes over the record.
func (k OmissionKey) Encode() []byte { return []byte(k.Topic + " " + k.Cluster) }

// DecodeOmissionKey returns false for the plain name of a topic.
func DecodeOmissionKey(key []byte) (OmissionKey, bool) {
	topic, cluster, ok := strings.Cut(string(key), " ")
	return OmissionKey{topic, cluster}, ok
}
