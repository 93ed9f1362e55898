package backupfile

import (
	"slices"
	"strings"
)

// Fault is a reason why no partition of a topic restores whole. That holds for an unknown Cause too.
type Fault struct {
	Cause   string `json:"cause"`
	Message string `json:"message"`
}

// The causes of a Fault.
const (
	CauseSettings = "settings" // The topic's settings could not be read.
	CauseGroups   = "groups"   // Some groups' positions could not be read.
	CauseACLs     = "acls"     // The ACLs could not be read.
	CauseStandby  = "standby"  // The topic was itself an incomplete copy.
)

// LacksRecords reports whether the topic's partitions may end too early.
func (f Fault) LacksRecords() bool { return f.Cause == CauseStandby || f.Cause == CauseTransaction }

// CausePacksLost is the cause of a Stop of an unselected partition that the store has lost a part of.
const CausePacksLost = "packs-lost"

// These beginnings of omissions are part of the format, because Kalda 0.4 records the facts in no other way.
const (
	OmittedACLs  = "the backup holds no ACLs"
	FailedACLs   = OmittedACLs + ": "
	FailedGroups = "some groups' positions are missing or those of the backup before: "
)

// AddFault records a fault, unless the topic has one with that cause.
func (t *Topic) AddFault(cause, message string) {
	if !slices.ContainsFunc(t.Faults, func(f Fault) bool { return f.Cause == cause }) {
		t.Faults = append(slices.Clip(t.Faults), Fault{cause, message})
	}
}

// KnowsACLs reports whether ACLs are all that the cluster had.
func (m *Manifest) KnowsACLs() bool {
	return !slices.ContainsFunc(m.Omissions, func(s string) bool { return strings.HasPrefix(s, OmittedACLs) })
}

// AddImpliedFaults enters in each topic what the manifest says only in its omissions, or by a missing Resume.
func (m *Manifest) AddImpliedFaults() {
	for _, text := range m.Omissions {
		switch {
		case strings.HasPrefix(text, FailedGroups):
			m.addFaultToSelected(CauseGroups, text)
		case strings.HasPrefix(text, FailedACLs):
			m.addFaultToSelected(CauseACLs, text)
		}
	}
	for _, t := range m.Topics {
		for i, p := range t.Partitions {
			if t.Unselected && p.Resume == nil {
				t.Partitions[i].Stop = &Stop{CausePacksLost, "the store has lost some of its records"}
			}
		}
	}
}

func (m *Manifest) addFaultToSelected(cause, message string) {
	for i := range m.Topics {
		if !m.Topics[i].Unselected {
			m.Topics[i].AddFault(cause, message)
		}
	}
}
