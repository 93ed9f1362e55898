package rollout

// MinISR is the default of min.insync.replicas before and after an upgrade. A cluster stores that default at
// its first start, and from then on ignores the pods' setting. So the upgrade has to store a new one.
type MinISR struct {
	Old, New int
	Explicit bool // The values name New. Otherwise it follows from the number of brokers.
	Raise    bool // The values ask for at least New, however the cluster has come to store less.
}

// NeedsCheck reports whether the upgrade should look at the stored default. An operator may have lowered it
// for an outage, so unchanged values are enforced only while all pods are ready.
func (m MinISR) NeedsCheck(s Set) bool {
	if m.New < 1 || s.Ready == 0 {
		return false
	}
	isEnforced := m.Explicit || m.Raise
	return m.Old != m.New || isEnforced && s.Ready == s.Replicas
}

// Replaces reports whether New takes the place of the stored default. An operator's own choice gives way only
// to Raise or an explicit value, and is lowered only by a change of that value.
func (m MinISR) Replaces(stored int) bool {
	if m.Raise && stored < m.New {
		return true
	}
	if !m.Explicit {
		return stored == m.Old && stored != m.New
	}
	return stored < m.New || stored > m.New && m.Old != m.New
}

// Exempts reports whether an existing topic with so many replicas keeps the stored default as its own
// setting. Otherwise adding brokers would make it refuse writes during every restart.
func (m MinISR) Exempts(stored, replicas int) bool {
	return !m.Explicit && stored < replicas && replicas <= m.New
}
