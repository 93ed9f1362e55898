package mirror_test

import (
	"testing"

	"github.com/kalda/kalda/internal/transfer/mirror"
)

func TestReport_DoesNotQuoteTheCause(t *testing.T) {
	t.Parallel()
	r := mirror.Report{Topics: []mirror.TopicReport{
		{Name: "t", State: mirror.StateRefused, Refusal: "it is in use"}, {Name: "u", State: mirror.StateRefused},
	}}
	if got := r.Verdict().Error(); got != "stopped: t (it is in use), u" {
		t.Errorf("got %s", got)
	}
}
