package healthquery

import (
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/health"
)

func TestAnAbandonedSurveyBeginsAgain(t *testing.T) {
	for overdue, wantsRest := range map[time.Duration]bool{time.Minute: true, time.Hour: false} {
		now := time.Now()
		s := groupSurveys{next: now.Add(-overdue), resumeAt: "g", isWhole: true}
		s.keep(health.Group{Name: "a"}, 1)
		s.forgetIfStale(now)
		if hasRest := len(s.troubled) > 0 || s.resumeAt != "" || s.isWhole; hasRest != wantsRest {
			t.Errorf("%v after it was due, the survey is %+v; want it kept: %v", overdue, s, wantsRest)
		}
	}
}
