package acl

import "strings"

// Filter selects bindings for DescribeAcls and DeleteAcls. A nil string and the Any values match everything.
type Filter struct {
	Resource ResourceType
	// PatternType Match selects every pattern that applies to the resource called Name.
	PatternType           PatternType
	Name, Principal, Host *string
	Operation             Operation
	Permission            Permission
}

// UnknownFilterMessage explains the refusal of a filter that IsUnknown.
const UnknownFilterMessage = "The filter has an unknown resource type, pattern type, operation or permission."

// IsUnknown reports whether the filter has a value that the protocol does not define.
func (f Filter) IsUnknown() bool {
	return f.Resource < AnyResource || f.Resource > User ||
		f.PatternType < AnyPattern || f.PatternType > Prefixed ||
		f.Operation < AnyOperation || f.Operation > TwoPhaseCommit ||
		f.Permission < AnyPermission || f.Permission > Allow
}

func (f Filter) matchesPattern(p Pattern) bool {
	switch {
	case f.Resource != AnyResource && f.Resource != p.Resource,
		f.PatternType != AnyPattern && f.PatternType != Match && f.PatternType != p.Type:
		return false
	case f.Name == nil || *f.Name == p.Name:
		return true
	case f.PatternType != Match:
		return false
	case p.Type == Prefixed:
		return strings.HasPrefix(*f.Name, p.Name)
	}
	return p.Name == Wildcard
}

func (f Filter) matchesEntry(e Entry) bool {
	principalMatches := f.Principal == nil || *f.Principal == e.Principal
	hostMatches := f.Host == nil || *f.Host == e.Host
	operationMatches := f.Operation == AnyOperation || f.Operation == e.Operation
	permissionMatches := f.Permission == AnyPermission || f.Permission == e.Permission
	return principalMatches && hostMatches && operationMatches && permissionMatches
}
