// Package desired holds the topics and users that files ask for, and plans the changes that give them to a
// cluster. It is the core of `kalda apply` and `kalda export`.
//
// There is no memory of earlier runs. A plan follows from the files and from what the cluster shows now, so a
// run that was cut short is finished by the next one, and whatever no file names is never touched.
package desired

import (
	"fmt"

	"github.com/kalda/kalda/internal/core/rights"
)

// Place is where a file says something.
type Place struct {
	File string
	Line int // from 1; 0 for the whole file
}

func (p Place) String() string {
	if p.Line == 0 {
		return p.File
	}
	return fmt.Sprintf("%s:%d", p.File, p.Line)
}

// Remark is a sentence about a place: an error, or a warning about input that has no effect.
type Remark struct {
	Place Place
	Text  string
}

func (r Remark) Error() string { return r.Place.String() + ": " + r.Text }

// Remarkf formats a remark about this place.
func (p Place) Remarkf(format string, args ...any) Remark {
	return Remark{Place: p, Text: fmt.Sprintf(format, args...)}
}

// State is what a set of files asks for.
type State struct {
	Topics []Topic
	Users  []User
}

// Topic is a topic's entry.
type Topic struct {
	Name   string
	Place  Place
	Delete bool // The topic must not exist. The fields below are then unused.

	// Partitions and ReplicationFactor are 0 if the entry leaves them open. A new topic then gets the cluster's
	// default, and an existing one keeps what it has.
	Partitions        int32
	ReplicationFactor int16
	// Config holds all the topic's own settings, with values as brokers take them: 604800000 and not 7d.
	Config map[string]string
	// ConfigPlaces says where the keys of Config are. For a key that it lacks, Place is used.
	ConfigPlaces map[string]Place
}

// User is a user's entry.
type User struct {
	Name   string // the principal without "User:"; * stands for every user
	Place  Place
	Delete bool // The user must have no SCRAM login, no ACLs that allow it something, and no quotas.

	// External means that the user logs in without SCRAM, such as with a certificate or a token. No login is
	// then created, and none is removed.
	External bool
	// Mechanisms are those that a new login gets. If there are none, it gets Cluster.DefaultMechanism.
	Mechanisms []string
	// Rights and Quotas are all that the user has. The keys of Quotas are among QuotaKeys.
	Rights rights.Set
	Quotas map[string]float64
}

// The mechanisms of a login.
const (
	ScramSHA256 = "SCRAM-SHA-256"
	ScramSHA512 = "SCRAM-SHA-512"
)

// The quotas of a user.
const (
	ProducerByteRate       = "producer_byte_rate"
	ConsumerByteRate       = "consumer_byte_rate"
	RequestPercentage      = "request_percentage"
	ControllerMutationRate = "controller_mutation_rate"
)

// QuotaKeys returns the keys of User.Quotas.
func QuotaKeys() []string {
	return []string{ProducerByteRate, ConsumerByteRate, RequestPercentage, ControllerMutationRate}
}
