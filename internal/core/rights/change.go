package rights

import "slices"

// Grant returns the ACLs to add, so that a user who has these ACLs also holds the wanted rights.
func Grant(has []ACL, wanted Set) (add []ACL) { return without(wanted.ACLs(), has) }

// Revoke returns the ACLs to remove, so that a user who has these ACLs no longer holds the unwanted rights.
// An ACL stays if a right that the user keeps needs it, unless it is itself one of the unwanted plain ACLs.
//
// A user who may only look at topics has no part of the right to create them, and so keeps those ACLs.
func Revoke(has []ACL, unwanted Set) (remove []ACL) {
	isPresent := setOf(has)
	isAbsent := func(r Right) bool { return r.Kind == Create && !isPresent[r.ACLs()[0]] }
	held := slices.DeleteFunc(slices.Clone(unwanted.Rights), isAbsent)
	isUnwanted := func(r Right) bool { return slices.Contains(unwanted.Rights, r) }
	kept := slices.DeleteFunc(FromACLs(has).Rights, isUnwanted)
	remove = without(Set{Rights: held}.ACLs(), Set{Rights: kept}.ACLs())
	remove = without(append(remove, unwanted.Plain...), nil)
	return slices.DeleteFunc(remove, func(a ACL) bool { return !isPresent[a] })
}

// Replace returns the ACLs to add and to remove, so that a user who has these ACLs holds exactly the wanted
// rights.
func Replace(has []ACL, wanted Set) (add, remove []ACL) {
	return Grant(has, wanted), without(has, wanted.ACLs())
}

// Covering returns those of the ACLs that allow all that a allows.
func Covering(acls []ACL, a ACL) (covering []ACL) {
	for _, candidate := range acls {
		if candidate.Covers(a) {
			covering = append(covering, candidate)
		}
	}
	return covering
}

// without returns the ACLs that are not excluded, each once and in their order.
func without(acls, excluded []ACL) (rest []ACL) {
	skip := setOf(excluded)
	for _, a := range acls {
		if !skip[a] {
			skip[a] = true
			rest = append(rest, a)
		}
	}
	return rest
}

func setOf(acls []ACL) map[ACL]bool {
	set := make(map[ACL]bool, len(acls))
	for _, a := range acls {
		set[a] = true
	}
	return set
}
