// Package doctor looks for what will go wrong: in a configuration and its data folders while the node is
// down, and in a cluster that runs. It reads, and changes nothing unless asked to. Each finding says what is
// wrong, where, and what to do about it.
//
// A check is a method of examination that adds findings. What it asks of the machine and the network goes
// through Host, so that every finding has a test.
package doctor

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/kafka/authn"
	"github.com/kalda/kalda/internal/transport"
)

// Severity says how bad a finding is.
type Severity int8

// The severities.
const (
	Info    Severity = iota // good to know
	Warning                 // works, and will hurt
	Error                   // doesn't work, or loses data
)

func (s Severity) String() string {
	switch s {
	case Error:
		return "error"
	case Warning:
		return "warning"
	default:
		return "info"
	}
}

// MarshalText gives the severity's name.
func (s Severity) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// Finding is one thing that was found.
type Finding struct {
	Severity Severity `json:"severity"`
	Check    string   `json:"check"` // config, jvm, names, ports, limits, clock, disk, data, ...
	What     string   `json:"what"`
	Where    string   `json:"where"`
	Do       string   `json:"do"`
}

// Options say what to examine.
type Options struct {
	File       string   // server.properties; empty: what a node without a file runs with
	Overrides  []string // key=value
	Bootstrap  string   // host:port of a running node; empty: offline checks only
	Offline    bool     // examine configuration and folders
	Deep       bool     // verify all of the logs
	Repair     bool     // cut a damaged metadata log, without which no node starts
	AcceptLoss bool     // let the node start without the data that is missing now
	Host       *Host    // nil: this machine

	Client map[string]string // a client's security settings for Bootstrap; nil: none, or the node's own
}

// Report is the outcome.
type Report struct {
	Findings []Finding
	Checked  []string // what was looked at, one line each
	Passed   []string // those lines of Checked that no finding speaks against
}

// Worst is the severity of the worst finding.
func (r *Report) Worst() Severity {
	worst := Info
	for i := range r.Findings {
		worst = max(worst, r.Findings[i].Severity)
	}
	return worst
}

// ExitCode is 0 if all is well, 1 with warnings, 2 with errors.
func (r *Report) ExitCode() int { return int(r.Worst()) }

func (r *Report) count(s Severity) (n int) {
	for i := range r.Findings {
		if r.Findings[i].Severity == s {
			n++
		}
	}
	return n
}

type examination struct {
	security *authn.Node        // nil if the configuration's security was not loaded
	rotator  *transport.Rotator // see plainNetwork

	Report
	o        *Options
	host     *Host
	cfg      *config.Server // nil if it can't be loaded
	busy     map[string]int // log directories that a process holds, and its id
	logs     int            // partitions found
	cluster  string         // id in meta.properties
	metadata *meta.Image    // in ZooKeeper mode, if it could be read
	failures []failure      // one for each line of Checked
}

func (x *examination) add(s Severity, check, where, what, do string) {
	x.Findings = append(x.Findings, Finding{s, check, what, where, do})
}

// failure reports whether a finding means that a check did not pass.
type failure func(Finding) bool

// problemIn matches the warnings and errors of a check.
func problemIn(check string) failure {
	return func(f Finding) bool { return f.Severity > Info && f.Check == check }
}

// problemAt matches the warnings and errors of a check at a place, or at a path below it.
func problemAt(check, place string) failure {
	place = filepath.Clean(place)
	return func(f Finding) bool {
		where := filepath.Clean(f.Where)
		return problemIn(check)(f) && (where == place || strings.HasPrefix(where, place+string(filepath.Separator)))
	}
}

// checked records what was looked at. Whether it passed is decided at the end, because later checks can find
// a problem with the same thing.
func (x *examination) checked(line string, failsWith failure) {
	x.Checked, x.failures = append(x.Checked, line), append(x.failures, failsWith)
}

func newExamination(o *Options) *examination {
	x := &examination{o: o, host: o.Host, busy: map[string]int{}}
	if x.host == nil {
		x.host = ThisHost()
	}
	return x
}

// Run examines.
func Run(ctx context.Context, o *Options) *Report {
	x := newExamination(o)
	if o.Offline {
		x.loadConfig(ctx)
	}
	if x.cfg != nil {
		x.keys()
		x.factors()
		x.names(ctx)
		x.locks()
		x.ports()
		x.zooKeeperMode(ctx)
		x.folders()
		x.tiers()
		x.authentication(ctx)
		x.controllers(ctx)
		x.volumes()
		x.limits()
		x.memory()
	}
	x.environment()
	x.clock()
	if o.Bootstrap != "" {
		x.online(ctx)
	}
	for i, line := range x.Checked {
		if !slices.ContainsFunc(x.Findings, x.failures[i]) {
			x.Passed = append(x.Passed, line)
		}
	}
	return &x.Report
}

// file is how findings call the configuration.
func (x *examination) file(key string) string {
	if x.o.File == "" {
		return key
	}
	return filepath.Base(x.o.File) + ": " + key
}
