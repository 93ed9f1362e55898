//go:build processes && linux

package drills

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/test/launch"
)

const (
	detectionLimit = time.Minute // A short run shares the machine, so it only reports the times.
	waitLimit      = 3 * time.Minute
	pollInterval   = 2 * time.Second
)

// view is one of the three places that show findings. read returns their names, and the text that it read.
type view struct {
	name string
	read func() (names []health.Name, text string, err error)
}

func (d *drill) views() []view {
	return []view{
		{"doctor", d.readDoctor},
		{"console", d.pageReader("/", `(?s)id="health".*?</div>`, `data-finding="([^"]+)"`)},
		{"metric", d.pageReader("/metrics", `(?m)(^kalda_health_finding.*\n)+`,
			`finding="([^"]+)".*severity="(?:error|warning|info)"} 1`)},
	}
}

func (d *drill) readDoctor() (names []health.Name, text string, err error) {
	text, exitErr := d.Output(d.Work, nil, append([]string{d.Kalda, "doctor", "--json"}, d.flags...)...)
	var report struct {
		Errors, Warnings int
		Findings         []struct {
			Name, Severity, Runbook string
			IsSymptom               bool `json:"is_symptom"`
		}
	}
	if err := json.Unmarshal([]byte(text), &report); err != nil {
		return nil, text, errors.Join(err, exitErr)
	}
	if (exitErr == nil) != (report.Errors+report.Warnings == 0) {
		d.T.Errorf("FAIL the exit code contradicts the report: %v\n%s", exitErr, text)
	}
	for _, f := range report.Findings {
		if aboutThisMachine := f.Runbook == "" && f.Severity == "info"; !aboutThisMachine && !f.IsSymptom {
			names = append(names, health.Name(f.Name))
		}
	}
	return names, text, nil
}

func (d *drill) pageReader(path, section, finding string) func() ([]health.Name, string, error) {
	return func() (names []health.Name, text string, err error) {
		resp, err := d.get(path)
		if err != nil {
			return nil, "", err
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		text = string(regexp.MustCompile(section).Find(body))
		if text == "" {
			return nil, "", errors.Join(err, fmt.Errorf("%s has no findings section: %.500s", path, body))
		}
		for _, match := range regexp.MustCompile(finding).FindAllStringSubmatch(text, -1) {
			names = append(names, health.Name(match[1]))
		}
		return names, text, err
	}
}

// await polls until the view shows exactly these findings. It returns the last text, and the other findings
// that it saw on the way.
func (d *drill) await(v view, want ...health.Name) (text string, others []health.Name, err error) {
	err = launch.Poll(d.Ctx, waitLimit, pollInterval, func() (err error) {
		var names []health.Name
		names, text, err = v.read()
		for _, name := range names {
			if !slices.Contains(want, name) && !slices.Contains(others, name) {
				others = append(others, name)
				d.T.Logf("the %s shows %s:\n%s", v.name, name, text)
			}
		}
		if err == nil && !slices.Equal(names, want) {
			err = fmt.Errorf("the %s shows %q, want %q:\n%s", v.name, names, want, text)
		}
		return err
	})
	return text, others, err
}

func (d *drill) awaitHealthy() {
	d.T.Helper()
	for _, v := range d.views() {
		_, _, err := d.await(v)
		d.must(err)
	}
}

// checkNoFalseFindings fails the drill for findings that its fault does not explain. A short run shares the
// machine with other suites, which can really starve a node for seconds.
func (d *drill) checkNoFalseFindings(v view, names []health.Name) {
	starved := []health.Name{
		health.BrokerUnresponsive, health.QuorumLost, health.ControllerDown, health.DiskSlow, health.CheckIncomplete,
		health.ZooKeeperServerDown,
	}
	for _, name := range names {
		if testing.Short() && slices.Contains(starved, name) {
			d.T.Logf("the %s also showed %s", v.name, name)
		} else {
			d.T.Errorf("FAIL the %s showed the false finding %s", v.name, name)
		}
	}
}

// inject causes a fault in a healthy cluster, and waits until each view shows the one finding want. The doctor's
// and the console's texts must match the pattern. earlier are the true findings on the way to want.
func (d *drill) inject(fault func(), want health.Name, pattern string, earlier ...health.Name) {
	d.T.Helper()
	d.awaitHealthy()
	fault()
	began, views := time.Now(), d.views()
	times, errs := make([]string, len(views)), make([]error, len(views))
	var polls sync.WaitGroup
	for i, v := range views {
		polls.Go(func() {
			text, others, err := d.await(v, want)
			took := time.Since(began)
			times[i], errs[i] = fmt.Sprintf("%s %4.1f", v.name, took.Seconds()), err
			d.checkNoFalseFindings(v, slices.DeleteFunc(others, func(n health.Name) bool { return slices.Contains(earlier, n) }))
			switch {
			case err != nil:
			case took > detectionLimit && !testing.Short():
				d.T.Errorf("FAIL the %s needed %v", v.name, took)
			case v.name != "metric" && !regexp.MustCompile("(?is)"+pattern).MatchString(text):
				d.T.Errorf("FAIL the %s does not say %q:\n%s", v.name, pattern, text)
			default:
				errs[i] = d.runSuggestions(text)
			}
		})
	}
	polls.Wait()
	d.must(errs...)
	d.finding, d.result = want, fmt.Sprintf("%-31s %s", want, strings.Join(times, "  "))
}
