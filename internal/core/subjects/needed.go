package subjects

import "slices"

// IsNeededBy reports whether a subject that satisfies accepts has a version that refers to v, directly or
// through others. Soft-deleted versions count, because records still carry their ids.
func (s *State) IsNeededBy(v *Version, accepts func(subject string) bool) bool {
	seen := map[*Version]bool{v: true}
	for queue := []*Version{v}; len(queue) > 0; queue = queue[1:] {
		for _, referrer := range s.resolvingTo(queue[0]) {
			if seen[referrer] {
				continue
			}
			if accepts(referrer.Subject) {
				return true
			}
			seen[referrer] = true
			queue = append(queue, referrer)
		}
	}
	return false
}

// resolvingTo returns the versions with a reference that now means v. An imported one may name Latest.
func (s *State) resolvingTo(v *Version) []*Version {
	referrers := slices.Collect(s.Referrers(v))
	if v == s.Newest(v.Subject, false) {
		referrers = slices.AppendSeq(referrers, withPrefix(&s.byReference, indexKey(v.Subject, Latest)))
	}
	return referrers
}
