package search

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Schedule is one run. Its text has a step on each line: the cluster, its setup, then the actions.
type Schedule struct {
	Cluster Step
	Setup   []Step // what exists before the first action, such as topics
	Steps   []Step // the actions, which Shrink may remove
}

// Step is an action followed by its arguments, each of the form key=value.
type Step []string

// NewStep formats a step.
func NewStep(format string, args ...any) Step { return strings.Fields(fmt.Sprintf(format, args...)) }

func (s Step) String() string { return strings.Join(s, " ") }

// Text returns an argument, or "" if the step does not have it.
func (s Step) Text(key string) string {
	for _, arg := range s[1:] {
		if k, value, _ := strings.Cut(arg, "="); k == key {
			return value
		}
	}
	return ""
}

// List returns the comma-separated values of an argument.
func (s Step) List(key string) []string {
	return strings.FieldsFunc(s.Text(key), func(r rune) bool { return r == ',' })
}

// Number returns a numeric argument, or 0. Parse has checked its form.
func (s Step) Number(key string) int {
	n, _ := strconv.Atoi(s.Text(key))
	return n
}

// Duration returns a duration argument, or 0. Parse has checked its form.
func (s Step) Duration(key string) time.Duration {
	d, _ := time.ParseDuration(s.Text(key))
	return d
}

func (s Schedule) String() string {
	var b strings.Builder
	for _, line := range slices.Concat([]Step{s.Cluster}, s.Setup, s.Steps) {
		fmt.Fprintln(&b, line)
	}
	return b.String()
}

// Language says which lines a schedule may have. Each list of keys is separated by spaces.
type Language struct {
	Cluster        string            // the keys of the cluster line
	Setup, Actions map[string]string // the keys of each other line, by its first word
	// Numbers and Durations are the keys whose values must have that form.
	Numbers, Durations string
}

// Parse reads the text of a Schedule. A # begins a comment.
func (l Language) Parse(text string) (s Schedule, err error) {
	for i, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(line, "#")
		parsed := Step(strings.Fields(line))
		if len(parsed) == 0 {
			continue
		}
		if parsed[0] == "cluster" {
			s.Cluster, err = parsed, l.check(parsed, l.Cluster)
		} else if keys, ok := l.Setup[parsed[0]]; ok {
			s.Setup, err = append(s.Setup, parsed), l.check(parsed, keys)
		} else if keys, ok := l.Actions[parsed[0]]; ok {
			s.Steps, err = append(s.Steps, parsed), l.check(parsed, keys)
		} else {
			err = fmt.Errorf("unknown action %q", parsed[0])
		}
		if err != nil {
			return s, fmt.Errorf("line %d: %w", i+1, err)
		}
	}
	if s.Cluster == nil {
		return s, errors.New("the schedule has no cluster line")
	}
	return s, nil
}

func (l Language) check(s Step, keys string) (err error) {
	for _, arg := range s[1:] {
		switch key, value, _ := strings.Cut(arg, "="); {
		case !slices.Contains(strings.Fields(keys), key):
			return fmt.Errorf("%s has no argument %q; it has: %s", s[0], key, cmp.Or(keys, "none"))
		case slices.Contains(strings.Fields(l.Numbers), key):
			_, err = strconv.Atoi(value)
		case slices.Contains(strings.Fields(l.Durations), key):
			_, err = time.ParseDuration(value)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", arg, err)
		}
	}
	return nil
}
