package healthquery

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

// groupSurveys is what a Collector keeps from one survey to the next.
type groupSurveys struct {
	troubled  map[string]health.Group // by name, as each was last examined
	positions int                     // of all those groups
	failure   error                   // of the last survey
	next      time.Time               // when the next survey is due
	resumeAt  string                  // the name from which it continues
	isWhole   bool                    // Some survey has reached the last group.
}

// hadFailedCall reports whether the last survey failed for another cause than its own bounds. A survey keeps
// one error, so the limit on reads can hide a failed call.
func (s *groupSurveys) hadFailedCall() bool {
	return s.failure != nil && !errors.Is(s.failure, errUnfinished) && !errors.Is(s.failure, errTooManyReads)
}

// forgetIfStale begins anew if nobody has asked for long. One survey may renew only a part of the groups.
func (s *groupSurveys) forgetIfStale(now time.Time) {
	const maxOverdue = 10 * time.Minute
	if now.Sub(s.next) > maxOverdue {
		*s = groupSurveys{}
	}
}

func (s *groupSurveys) forget(name string) {
	s.positions -= len(s.troubled[name].Positions)
	delete(s.troubled, name)
}

// keep remembers a group in trouble. It shortens the group once all together have that many positions.
func (s *groupSurveys) keep(g health.Group, maxPositions int) {
	if s.positions+len(g.Positions) > maxPositions {
		g.Shorten()
	}
	if s.troubled == nil {
		s.troubled = map[string]health.Group{}
	}
	s.troubled[g.Name] = g
	s.positions += len(g.Positions)
}

// forgetUnlisted drops the groups that are gone, or that another node has taken over.
func (s *groupSurveys) forgetUnlisted(listed []*kafkaquery.Group) {
	for name := range s.troubled {
		if _, isListed := searchGroups(listed, name); !isListed {
			s.forget(name)
		}
	}
}

func searchGroups(sorted []*kafkaquery.Group, name string) (int, bool) {
	return slices.BinarySearchFunc(sorted, name, func(g *kafkaquery.Group, name string) int {
		return strings.Compare(g.Name, name)
	})
}
