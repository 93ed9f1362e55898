package telemetry

import (
	"encoding/binary"
	"encoding/hex"
	"hash/crc32"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/format/re2"
	"github.com/kalda/kalda/internal/format/textfile"
)

// DefaultInterval is how often clients push, and how often those that have nothing to push ask again.
const DefaultInterval = 5 * time.Minute

// All is the one prefix that stands for every metric.
const All = "*"

// Client is what is known about a client.
type Client struct {
	Instance                  [16]byte
	ID                        string // client.id
	Software, SoftwareVersion string
	Address                   string
	Port                      uint16
}

// Subscription is one configuration of kind CLIENT_METRICS.
type Subscription struct {
	Name     string
	Metrics  []string // prefixes of names
	Interval time.Duration
	match    map[string]*regexp.Regexp
}

// NewSubscription parses the configuration of a subscription. It ignores invalid values, which the controller
// does not accept anyway.
func NewSubscription(name string, values map[string]string) *Subscription {
	s := &Subscription{Name: name, Interval: DefaultInterval, match: map[string]*regexp.Regexp{}}
	if ms, err := strconv.Atoi(values["interval.ms"]); err == nil && ms > 0 {
		s.Interval = time.Duration(ms) * time.Millisecond
	}
	s.Metrics = textfile.SplitList(values["metrics"])
	for _, m := range textfile.SplitList(values["match"]) {
		selector, pattern, _ := strings.Cut(m, "=")
		if re, err := re2.CompileFullMatch(strings.TrimSpace(pattern)); err == nil {
			s.match[strings.TrimSpace(selector)] = re
		}
	}
	return s
}

// Matches reports whether a client matches all of the subscription's patterns.
func (s *Subscription) Matches(c *Client) bool {
	for selector, re := range s.match {
		if !re.MatchString(c.selectorValue(selector)) {
			return false
		}
	}
	return true
}

func (c *Client) selectorValue(selector string) string {
	switch selector {
	case "client_instance_id":
		return hex.EncodeToString(c.Instance[:])
	case "client_id":
		return c.ID
	case "client_software_name":
		return c.Software
	case "client_software_version":
		return c.SoftwareVersion
	case "client_source_address":
		return c.Address
	case "client_source_port":
		return strconv.Itoa(int(c.Port))
	}
	return ""
}

// Set holds all configured subscriptions. Generation changes whenever they do.
type Set struct {
	Subscriptions []*Subscription
	Generation    uint64
}

// Plan is the subscription that one client gets: what to push, and how often.
type Plan struct {
	ID       int32
	Metrics  []string // sorted prefixes; only All for every metric; empty for none
	Interval time.Duration
}

// Plan merges the subscriptions that match a client: all of their metrics, at the shortest of their
// intervals.
func (s *Set) Plan(c *Client) Plan {
	p := Plan{Interval: DefaultInterval}
	found := false
	for _, sub := range s.Subscriptions {
		if len(sub.Metrics) == 0 || !sub.Matches(c) {
			continue
		}
		if !found || sub.Interval < p.Interval {
			p.Interval = sub.Interval
		}
		found = true
		p.Metrics = append(p.Metrics, sub.Metrics...)
	}
	if slices.Contains(p.Metrics, All) {
		p.Metrics = []string{All}
	}
	slices.Sort(p.Metrics)
	p.Metrics = slices.Compact(p.Metrics)
	p.ID = p.subscriptionID(c)
	return p
}

// subscriptionID is a checksum of the plan, so a push shows whether its client has the current plan.
func (p *Plan) subscriptionID(c *Client) int32 {
	b := append([]byte(nil), c.Instance[:]...)
	b = binary.BigEndian.AppendUint64(b, uint64(p.Interval))
	for _, m := range p.Metrics {
		b = append(append(b, m...), 0)
	}
	return int32(crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)))
}
