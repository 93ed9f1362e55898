package apply

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/tool/java"
)

// validate lets the cluster try out every change for which the protocol has a way, and adds the refusals to
// the plan. The planner has checked the others. isOutdated means that the controller has other topics or
// partitions than the plan assumes.
func (a *application) validate() (isOutdated bool, _ error) {
	plan := a.plan
	for _, trial := range []struct {
		operation[topicChange]
		isNeeded func(topicChange) bool
		right    string
	}{
		{a.createTopics(tryOut), isCreation, "create"},
		{a.alterSettings(tryOut), hasNewSettings, "alter-configs"},
		{a.addPartitions(tryOut), hasNewPartitions, "alter"},
	} {
		failures, err := trial.run(where(plan.Topics, trial.isNeeded))
		if err != nil {
			return false, err
		}
		for _, f := range failures {
			isOutdated = isOutdated || contradictsPlan(f.err)
			if java.HasCode(f.err, kerr.TopicAuthorizationFailed) {
				plan.Denials = append(plan.Denials, f.item.Remarkf("you need the right %s on this topic", trial.right))
			} else {
				a.addRefusal(f.item, f.err)
			}
		}
	}
	failures, err := a.alterQuotas(tryOut).run(where(plan.Users, hasNewQuotas))
	for _, f := range failures {
		if isDenial(f.err) {
			plan.Denials = append(plan.Denials, f.item.Remarkf("you need the right alter-configs on the cluster to change quotas"))
		} else {
			plan.Errors = append(plan.Errors, f.item.Remarkf("%v", f.err))
		}
	}
	return isOutdated, err
}

func contradictsPlan(err error) bool {
	return java.HasCode(err, kerr.TopicAlreadyExists, kerr.UnknownTopicOrPartition, kerr.InvalidPartitions)
}

// addRefusal adds a broker's objection, at the line of the setting that it names.
func (a *application) addRefusal(c topicChange, cause error) {
	remark := c.Remarkf("%v", cause)
	words := strings.FieldsFunc(cause.Error(), func(r rune) bool { return strings.ContainsRune(" :,'`", r) })
	for _, key := range slices.Sorted(maps.Keys(c.Set)) {
		if !slices.Contains(words, key) {
			continue
		}
		remark.Place = c.Entry.PlaceOf(key)
		if nearest := config.NearestTopicKey(key); config.TopicKey(key) == nil && nearest != "" {
			remark.Text += fmt.Sprintf("; did you mean %s?", nearest)
		}
		break
	}
	a.plan.Errors = append(a.plan.Errors, remark)
}
