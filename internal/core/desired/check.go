package desired

import (
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/rights"
)

// Findings holds what is wrong with files or with a plan. Nothing is changed if there are Errors.
type Findings struct {
	Errors, Warnings []Remark
}

// Failf adds an error.
func (f *Findings) Failf(at Place, format string, args ...any) {
	f.Errors = append(f.Errors, at.Remarkf(format, args...))
}

// Warnf adds a warning.
func (f *Findings) Warnf(at Place, format string, args ...any) {
	f.Warnings = append(f.Warnings, at.Remarkf(format, args...))
}

// PlaceOf returns where the entry sets a key.
func (t *Topic) PlaceOf(key string) Place {
	if place, isKnown := t.ConfigPlaces[key]; isKnown {
		return place
	}
	return t.Place
}

// Check adds to found what is wrong with the state, whatever the cluster and the format of the files.
func (s *State) Check(found *Findings) {
	topics := map[string]Place{}
	for i := range s.Topics {
		t := &s.Topics[i]
		if first, isRepeated := topics[t.Name]; isRepeated {
			found.Failf(t.Place, "the topic %s is also named at %s", t.Name, first)
		}
		topics[t.Name] = t.Place
		t.check(found)
	}
	users := map[string]Place{}
	for i := range s.Users {
		u := &s.Users[i]
		if first, isRepeated := users[u.Name]; isRepeated {
			found.Failf(u.Place, "the user %s is also named at %s", u.Name, first)
		}
		users[u.Name] = u.Place
		u.check(found)
	}
}

func (t *Topic) check(found *Findings) {
	if !rights.IsTopicName(t.Name) || t.Name == "." || t.Name == ".." {
		found.Failf(t.Place, "%q cannot be a topic's name, which has 1 to 249 ASCII letters, digits and . _ -", t.Name)
	}
	for _, key := range slices.Sorted(maps.Keys(t.Config)) {
		if IsKept(key) {
			found.Warnf(t.PlaceOf(key), "%s has no effect here, because throttles and Kalda's own settings stay as they are", key)
		}
	}
}

// maxNameBytes bounds the texts in a user's entry. The protocol's own limit is 32,767.
const maxNameBytes = 30_000

func (u *User) check(found *Findings) {
	if u.Name == "" || len(u.Name) > maxNameBytes {
		found.Failf(u.Place, "a user's name has 1 to %d bytes", maxNameBytes)
	}
	for _, right := range u.Rights.Rights {
		if right.LooksLikeRegexp() {
			found.Warnf(u.Place, "%s is a prefix here, and no regular expression; you may mean %s*",
				right.Name, strings.TrimSuffix(right.Name, ".*"))
		}
	}
	for _, a := range u.Rights.ACLs() {
		u.checkACL(a, found)
	}
	for _, key := range slices.Sorted(maps.Keys(u.Quotas)) {
		value := u.Quotas[key]
		isByteRate := key == ProducerByteRate || key == ConsumerByteRate
		switch {
		case !(value > 0 && value <= math.MaxInt64):
			found.Failf(u.Place, "the quota %s of the user %s must be above 0 and below 2^63", key, u.Name)
		case isByteRate && value != math.Trunc(value):
			found.Failf(u.Place, "the quota %s of the user %s must be a whole number of bytes", key, u.Name)
		}
	}
}

// checkACL refuses what a broker would refuse, because no request tries an ACL out. An ACL that can never
// apply gets only a warning: brokers store it, so an export may hold it.
func (u *User) checkACL(a rights.ACL, found *Findings) {
	isBlock := strings.Contains(a.Host, "/")
	switch {
	case a.Name == "" || a.Host == "" || max(len(a.Name), len(a.Host)) > maxNameBytes:
		found.Failf(u.Place, "the name and the host in an ACL of the user %s need 1 to %d bytes", u.Name, maxNameBytes)
	case a.Resource == acl.Cluster && a.Name != acl.ClusterName:
		found.Failf(u.Place, "the cluster's name in an ACL is %s, not %q", acl.ClusterName, a.Name)
	case isBlock && acl.CheckCIDR(a.Host) != nil:
		found.Failf(u.Place, "the host in the ACL %q is wrong: %v", a, acl.CheckCIDR(a.Host))
	case !acl.HostCanMatch(a.Host):
		found.Warnf(u.Place, "the ACL %q has no effect, because its host is not an IP address in full", a)
	case a.Operation != acl.All && !slices.Contains(a.Resource.Operations(), a.Operation):
		found.Warnf(u.Place, "the ACL %q has no effect, because that resource has no such operation", a)
	}
}
