//go:build processes

package lifecycle

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/kalda/kalda/test/operator"
	"github.com/kalda/kalda/test/suite"
)

// scrapeInterval is also the interval of the rules.
const scrapeInterval = 3 * time.Second

// monitor is a site's Prometheus, and knows which alerts are excused.
type monitor struct {
	*operator.Prometheus
	site *site

	planned          time.Time // since when no alert may fire
	excusedElections int       // the unclean elections that the nodes had logged by then
}

// uncleanAlert lasts 15 minutes after a power cut, as the manual warns, and so would reach into the planned steps.
// From then on the nodes' logs show whether there is a further such election.
const uncleanAlert = "KafkaUncleanElection"

// latencyAlert must not fire, but it may be pending: one slow write on a busy machine causes that for two minutes.
const latencyAlert = "KafkaProduceSlow"

func startMonitor(s *site) *monitor {
	return &monitor{Prometheus: s.StartPrometheus(scrapeInterval), site: s, planned: time.Now()}
}

// checkScraped passes once Prometheus has got every node's findings after that time.
func (m *monitor) checkScraped(since time.Time) error {
	const fresh = `count by (instance) (timestamp(kalda_health_finding) * 1000 > %d)`
	scraped, err := m.Query(fmt.Sprintf(fresh, since.UnixMilli()))
	if err == nil && len(scraped) != len(m.site.members()) {
		return fmt.Errorf("Prometheus has the findings of only %v", scraped)
	}
	return err
}

// checkQuiet passes if every rule has run after that time, and none has an alert that is pending or firing. Most
// rules wait longer than a step takes, so an alert that stays pending stands for one that would fire.
func (m *monitor) checkQuiet(since time.Time) error {
	var data struct {
		Groups []struct {
			Rules []struct {
				Name, Health   string
				LastEvaluation time.Time
				Alerts         []struct{ Labels map[string]string }
			}
		}
	}
	if err := m.Get("rules", &data); err != nil || len(data.Groups) == 0 {
		return errors.Join(errors.New("Prometheus shows no rules"), err)
	}
	var faults []string
	for _, ruleGroup := range data.Groups {
		for _, rule := range ruleGroup.Rules {
			if rule.Health != "ok" || rule.LastEvaluation.Before(since) {
				return fmt.Errorf("the rule %s has not run", rule.Name)
			}
			if rule.Name == latencyAlert || rule.Name == uncleanAlert && m.excusedElections > 0 {
				continue
			}
			for _, alert := range rule.Alerts {
				faults = append(faults, fmt.Sprint("an alert is active: ", alert.Labels))
			}
		}
	}
	return operator.Summarize(faults)
}

// checkNoneFired also finds an alert that has fired and has ended since.
func (m *monitor) checkNoneFired() error {
	if m.uncleanElections() > m.excusedElections {
		return errors.New("a node has logged an unclean election, which fires " + uncleanAlert)
	}
	const firing = `count_over_time(ALERTS{alertstate="firing", alertname!=%q}[%dms])`
	fired, err := m.Query(fmt.Sprintf(firing, uncleanAlert, time.Since(m.planned).Milliseconds()+1))
	if len(fired) > 0 {
		return fmt.Errorf("alerts have fired: %v", fired)
	}
	return err
}

// awaitQuiet waits until the rules find nothing in scrapes after that time.
func (m *monitor) awaitQuiet(since time.Time) {
	m.site.Await(func() error { return m.checkScraped(since) })
	scraped := time.Now()
	m.site.Await(func() error { return m.checkQuiet(scraped) })
}

// excuseOutage waits for the end of a power cut's alerts.
func (m *monitor) excuseOutage() {
	m.excusedElections = m.uncleanElections()
	m.awaitQuiet(time.Now())
	m.excusedElections = m.uncleanElections()
	m.planned = time.Now()
}

// uncleanElections counts in the logs of all nodes that the site has ever had.
func (m *monitor) uncleanElections() (count int) {
	for _, p := range m.Env.Processes() {
		if strings.HasPrefix(p.Name, m.site.prefix) {
			log, err := os.ReadFile(p.LogFile())
			suite.Must(m.site.T, err)
			count += bytes.Count(log, []byte("unclean leader election"))
		}
	}
	return count
}
