package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/kalda/kalda/internal/format/kerr"
)

// coverage counts what a run has reached, so that a run of trivial refusals cannot pass for a thorough one.
type coverage struct {
	mu          sync.Mutex
	episodes    int
	reads       int
	outcomes    map[string]counts // by API
	versions    map[string]counts // by API
	transitions counts
	differences counts
}

func newCoverage() *coverage {
	return &coverage{
		outcomes: map[string]counts{}, versions: map[string]counts{}, transitions: counts{}, differences: counts{},
	}
}

type counts map[string]int

func (c counts) total() (n int) {
	for _, count := range c {
		n += count
	}
	return n
}

// String lists the most frequent first.
func (c counts) String() string {
	keys := slices.Sorted(maps.Keys(c))
	slices.SortStableFunc(keys, func(a, b string) int { return c[b] - c[a] })
	for i, key := range keys {
		keys[i] = fmt.Sprint(key, " ", c[key])
	}
	return strings.Join(keys, ", ")
}

func (c *coverage) update(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
}

func (c *coverage) countEpisode()               { c.update(func() { c.episodes++ }) }
func (c *coverage) countReads(n int)            { c.update(func() { c.reads += n }) }
func (c *coverage) countTransition(name string) { c.update(func() { c.transitions[name]++ }) }
func (c *coverage) countDifference(name string) { c.update(func() { c.differences[name]++ }) }

// countReply counts a request under the first error in its reply.
func (c *coverage) countReply(x *exchange) {
	outcome := "no reply"
	if reply := x.replies[apache]; reply != nil {
		codes := slices.DeleteFunc(codesOf(reply), func(c kerr.Code) bool { return c == kerr.None })
		outcome = append(codes, kerr.None)[0].String()
	}
	c.update(func() {
		if c.outcomes[x.name()] == nil {
			c.outcomes[x.name()], c.versions[x.name()] = counts{}, counts{}
		}
		c.outcomes[x.name()][outcome]++
		c.versions[x.name()][fmt.Sprint(x.request.GetVersion())]++
	})
}

func (c *coverage) print(w io.Writer) {
	requests, successes := 0, 0
	for _, api := range slices.Sorted(maps.Keys(c.outcomes)) {
		outcomes := c.outcomes[api]
		requests, successes = requests+outcomes.total(), successes+outcomes[kerr.None.String()]
		fmt.Fprintf(w, "%s, %d in %d versions: %s\n", api, outcomes.total(), len(c.versions[api]), outcomes)
	}
	fmt.Fprintf(w, "group transitions: %s\n", c.transitions)
	for _, d := range differences() {
		fmt.Fprintf(w, "listed difference, %d times: %s\n", c.differences[d.name], d.name)
	}
	fmt.Fprintf(w, "%d requests in %d episodes agreed, %d of them without an error; %d reads of the state\n",
		requests, c.episodes, successes, c.reads)
}
