package desired

import (
	"fmt"
	"slices"
	"strings"
)

// Risks is a set of the kinds of harm that a change can do. Each kind needs its own consent.
type Risks uint8

// The kinds of harm.
const (
	Deletion Risks = 1 << iota // A topic or a user is deleted.
	DataLoss                   // Records can be destroyed.
	Remap                      // Keys go to other partitions.
	Access                     // Somebody can be locked out, or a denial is lifted.

	AllRisks = Deletion | DataLoss | Remap | Access
)

var riskNames = []string{"delete", "data-loss", "remap", "access"}

// String returns the names with commas between them, as ParseRisks reads them.
func (r Risks) String() string {
	var names []string
	for i, name := range riskNames {
		if r&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return strings.Join(names, ",")
}

// ParseRisks reads a list of names with commas between them. The name "all" stands for every kind.
func ParseRisks(list string) (risks Risks, _ error) {
	for name := range strings.SplitSeq(list, ",") {
		name = strings.TrimSpace(name)
		switch i := slices.Index(riskNames, name); {
		case i >= 0:
			risks |= 1 << i
		case name == "all":
			risks |= AllRisks
		default:
			return 0, fmt.Errorf("expected %s or all, but got %q", strings.Join(riskNames, ", "), name)
		}
	}
	return risks, nil
}

// Mark says what harm a difference can do. The zero value marks nothing.
type Mark struct {
	Risk   Risks
	Reason string
}
