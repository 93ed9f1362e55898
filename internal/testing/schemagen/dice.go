// Package schemagen generates Avro schemas and JSON Schemas for tests. A seed chooses a schema, and each
// variant other than 0 is a mutation of it.
package schemagen

import (
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
)

// dice makes the decisions for one place in a schema. Each depends only on the seed and the names on the way
// to it, so a variant that changes some decisions leaves the rest of the schema as it is.
type dice struct{ place, variant uint64 }

func (d dice) at(name string) dice {
	h := fnv.New64()
	h.Write([]byte(name))
	d.place = rand.NewPCG(d.place, h.Sum64()).Uint64()
	return d
}

func (d dice) nth(i int) dice { return d.at(strconv.Itoa(i)) }

// roll returns a number below n.
func (d dice) roll(name string, n int) int {
	const mutateOneIn = 12
	result := d.at(name).place
	if mutation := rand.NewPCG(result, d.variant); d.variant != 0 && mutation.Uint64()%mutateOneIn == 0 {
		result = mutation.Uint64()
	}
	return int(result % uint64(n))
}

func (d dice) oneIn(name string, n int) bool { return d.roll(name, n) == 0 }

func (d dice) pick(name string, options ...string) string { return options[d.roll(name, len(options))] }

// some keeps about two in three of the options.
func (d dice) some(options ...string) []string {
	return slices.DeleteFunc(slices.Clone(options), func(option string) bool { return d.oneIn(option, 3) })
}

// maybe returns a member of an object one time in n, and otherwise nothing.
func (d dice) maybe(n int, key string, values ...string) string {
	if !d.oneIn("has "+key, n) {
		return ""
	}
	return member(key, d.pick(key, values...))
}

// object joins the members that are not empty, in a random order.
func (d dice) object(members ...string) string {
	members = slices.DeleteFunc(members, func(m string) bool { return m == "" })
	rand.New(rand.NewPCG(d.place, 0)).Shuffle(len(members), func(i, j int) {
		members[i], members[j] = members[j], members[i]
	})
	return "{" + strings.Join(members, ", ") + "}"
}

func quote(text string) string        { return `"` + text + `"` }
func member(key, value string) string { return quote(key) + ": " + value }
func array(items ...string) string    { return "[" + strings.Join(items, ", ") + "]" }
