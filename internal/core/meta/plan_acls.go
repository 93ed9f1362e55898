package meta

import (
	"strings"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/sortedmap"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
)

// maxACLDeletions bounds the ACLs that the filters of one request may match.
const maxACLDeletions = 10000

// CreateACLs plans new ACLs. The results are in the order of the request. An ACL that already exists succeeds
// without a record.
func (p *Planner) CreateACLs(bindings []acl.Binding) (recs [][]byte, results []Failure) {
	o, planned := p.newOutput(), map[acl.Binding]bool{}
	for _, b := range bindings {
		f := p.checkACL(b)
		if f.OK() && !planned[b] && !p.Image.aclIndex.Contains(b) {
			planned[b] = true
			o.add(b.Record(p.newACLID()))
		}
		results = append(results, f)
	}
	return o.recs, results
}

func (p *Planner) newACLID() UUID {
	for {
		id := NewUUID(p.Rand)
		if _, taken := sortedmap.Of(p.Image.acls).Get(string(id[:])); !taken {
			return id
		}
	}
}

// maxStringBytes is the longest string that Apache's nodes can read from a record.
const maxStringBytes = 1<<15 - 1

func (p *Planner) checkACL(b acl.Binding) Failure {
	switch {
	case b.Resource < acl.Topic || b.Resource > acl.User:
		return failf(kerr.InvalidRequest, "Invalid resourceType %s", b.Resource)
	case b.Type != acl.Literal && b.Type != acl.Prefixed:
		return failf(kerr.InvalidRequest, "Invalid patternType %s", b.Type)
	case b.Operation < acl.All || b.Operation > acl.TwoPhaseCommit:
		return failf(kerr.InvalidRequest, "Invalid operation %s", b.Operation)
	case b.Permission != acl.Allow && b.Permission != acl.Deny:
		return failf(kerr.InvalidRequest, "Invalid permissionType %s", b.Permission)
	case b.Resource == acl.Cluster && b.Name != acl.ClusterName:
		return failf(kerr.InvalidRequest, "The only valid name for the CLUSTER resource is %s", acl.ClusterName)
	case b.Name == "":
		return failf(kerr.InvalidRequest, "Invalid empty resource name")
	case max(len(b.Name), len(b.Principal), len(b.Host)) > maxStringBytes:
		return failf(kerr.InvalidRequest, "A name, principal or host is longer than %d bytes", maxStringBytes)
	case !strings.Contains(b.Principal, ":"):
		return failf(kerr.InvalidRequest, "Could not parse principal from `%s` (no colon is present separating the principal type from the principal name)", b.Principal)
	}
	return p.checkACLHost(b.Host)
}

func (p *Planner) checkACLHost(host string) Failure {
	switch {
	case host == "":
		return failf(kerr.InvalidRequest, "Host pattern cannot be null or empty")
	case !strings.Contains(host, "/"):
		return Failure{}
	case p.Rules.ZooKeeper:
		return failf(kerr.UnsupportedVersion, "CIDR-based ACL host patterns are not supported in ZooKeeper mode.")
	case p.Image.MetadataVersion() < mvCIDR:
		return failf(kerr.UnsupportedVersion, "CIDR-based ACL host patterns require metadata version %s or higher.",
			MetadataVersionName(mvCIDR))
	}
	if err := acl.CheckCIDR(host); err != nil {
		return failf(kerr.InvalidRequest, "Invalid CIDR notation '%s': %v", host, err)
	}
	return Failure{}
}

// ACLDeletion is the result of one filter.
type ACLDeletion struct {
	Failure
	Deleted []acl.Stored
}

// DeleteACLs plans the removal of the ACLs that the filters match. The results are in the order of the
// request. An ACL that several filters match is in the result of each, and is removed once.
func (p *Planner) DeleteACLs(filters []acl.Filter) (recs [][]byte, results []ACLDeletion) {
	o, removed, total := p.newOutput(), map[UUID]bool{}, 0
	results = make([]ACLDeletion, len(filters))
	for i, f := range filters {
		r := &results[i]
		if f.IsUnknown() {
			r.Failure = failf(kerr.InvalidRequest, "%s", acl.UnknownFilterMessage)
			continue
		}
		if total <= maxACLDeletions {
			r.Deleted = p.Image.aclIndex.Find(f)
		}
		total += len(r.Deleted)
		if total > maxACLDeletions {
			*r = ACLDeletion{Failure: failf(kerr.InvalidRequest,
				"Cannot remove more than %d acls in a single delete operation.", maxACLDeletions)}
		}
		for _, found := range r.Deleted {
			if !removed[found.ID] {
				removed[found.ID] = true
				o.add(&record.RemoveAccessControlEntry{ID: found.ID})
			}
		}
	}
	return o.recs, results
}
