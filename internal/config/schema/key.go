// Package schema describes configuration keys, and reads their values as Java does. Kafka's key tables
// (package config) and ZooKeeper's (package zoocfg) are both written in its terms.
package schema

import (
	"sort"
	"strings"
)

// Type is a key's type, with the numbers that DescribeConfigs uses.
type Type int8

// The types of values.
const (
	Boolean  Type = 1
	Str      Type = 2
	Int      Type = 3
	Short    Type = 4
	Long     Type = 5
	Double   Type = 6
	List     Type = 7
	Class    Type = 8
	Password Type = 9
)

// Mode is how a broker key may change.
type Mode int8

// The modes of change.
const (
	ReadOnly    Mode = iota // only by a restart
	PerBroker               // at run time, for one broker
	ClusterWide             // at run time, for one broker or for all
	DynamicOnly             // only at run time: has no place in server.properties
)

// Status is what a key does in this release.
type Status int8

// The states of a key.
const (
	Acts    Status = iota // does what Doc says
	Later                 // known and validated; setting it has no effect yet, which is warned about
	Nothing               // tunes what this implementation does not have; warned about when set
)

// Key is one row of the table.
type Key struct {
	Name     string
	Type     Type
	Default  string // Null and Required are not values
	Valid    string // see check.go for the notation
	Mode     Mode
	Status   Status
	Bound    bool      // may be set at run time, and is read at the start only
	Internal bool      // not shown by DescribeConfigs unless set
	Synonyms []Synonym // of a topic key: the broker keys it defaults to, by precedence
	Doc      string
}

// Markers that stand in Default for the absence of a value.
const (
	Null     = "\x00null"
	Required = "\x00required"
)

// Synonym is a broker key that gives a topic key its default. Factor converts its unit into the topic key's.
type Synonym = struct {
	Name   string
	Factor int64
}

// Sensitive reports whether values of the key are kept secret: passwords, and whatever is not known.
func (k *Key) Sensitive() bool { return k.Type == Password || k.Type == 0 }

// Find looks a name up in a table that is sorted by name.
func Find(table []Key, name string) *Key {
	i := sort.Search(len(table), func(i int) bool { return table[i].Name >= name })
	if i < len(table) && table[i].Name == name {
		return &table[i]
	}
	return nil
}

// Nearest returns the key of the tables that a misspelt name most likely means, or "".
func Nearest(name string, tables []*[]Key) string {
	best, bestDist := "", len(name)/4+2 // a quarter of the name may be wrong
	for _, t := range tables {
		for i := range *t {
			known := (*t)[i].Name
			if d := distance(strings.ToLower(name), strings.ToLower(known), bestDist); d < bestDist {
				best, bestDist = known, d
			}
		}
	}
	return best
}

// distance is the edit distance of two names, or anything from limit up once it can't be less.
func distance(a, b string, limit int) int {
	if len(a)-len(b) >= limit || len(b)-len(a) >= limit {
		return limit
	}
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal, least := row[0], i+1
		row[0] = i + 1
		for j := range len(b) {
			cost := diagonal
			if a[i] != b[j] {
				cost++
			}
			diagonal = row[j+1]
			row[j+1] = min(cost, row[j]+1, row[j+1]+1)
			least = min(least, row[j+1])
		}
		if least >= limit {
			return limit
		}
	}
	return row[len(b)]
}
