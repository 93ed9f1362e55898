package console

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/tool/opt"
)

const (
	noSince int64 = math.MinInt64
	noUntil int64 = math.MaxInt64
	noLast        = -1
)

// selection says which records `kalda consume` prints.
type selection struct {
	since, until int64 // timestamps in milliseconds; until is excluded
	last         int
	toEnd        bool // stop at the offsets at which the partitions end when the command starts
}

func selectionFlags() []opt.Flag {
	return []opt.Flag{
		{Name: "to-end", Help: "Exit at the end that the topic has now."},
		opt.Value("last", "number", "Print this many records from the end of the topic, and exit."),
		opt.Value("since", "time", "Print only records from this time on: an age such as 15m or 7d, "+
			"2026-03-01T14:30 in local time or with a zone, or Unix milliseconds."),
		opt.Value("until", "time", "Print only records from before this time. Implies --to-end."),
	}
}

func parseSelection(o *opt.Options, hasGroup bool, now time.Time) (selection, error) {
	since, err1 := timeOption(o, "since", noSince, now)
	until, err2 := timeOption(o, "until", noUntil, now)
	last, err3 := o.Int("last", noLast)
	s := selection{since: since, until: until, last: last, toEnd: o.Has("to-end", "last", "until")}
	switch err := cmp.Or(err1, err2, err3); {
	case err != nil:
		return s, err
	case o.Has("last") && last < 0:
		return s, opt.Errorf("--last must not be negative")
	case since > until:
		return s, opt.Errorf("--since is later than --until")
	case o.Has("from-end") && (s.toEnd || o.Has("since")):
		return s, opt.Errorf("--from-end cannot be used with --last, --since, --until or --to-end")
	case hasGroup && o.Has("last", "since", "until"):
		return s, opt.Errorf("--last, --since and --until cannot be used with a group, which would skip the other records")
	}
	return s, nil
}

func timeOption(o *opt.Options, name string, absent int64, now time.Time) (int64, error) {
	if !o.Has(name) {
		return absent, nil
	}
	text := o.ValueOr(name, "")
	t, err := parseTime(strings.TrimSpace(text), now)
	if err != nil {
		return 0, opt.Errorf("invalid --%s %q: %v", name, text, err)
	}
	return max(t.UnixMilli(), 0), nil // In ListOffsets, negative timestamps have other meanings.
}

// parseTime reads an age or a point in time. A time without a zone has that of now.
func parseTime(text string, now time.Time) (time.Time, error) {
	const leastMillis = 1e11 // in 1973; a smaller number is rather seconds, a date, or an age without its unit
	if text == "now" {
		return now, nil
	}
	if millis, err := strconv.ParseInt(text, 10, 64); err == nil {
		if millis != 0 && (millis < leastMillis || millis >= 1000*leastMillis) {
			return now, errors.New("a number must be Unix milliseconds; an age needs a unit, as in 15m")
		}
		return time.UnixMilli(millis), nil
	}
	if age, err := opt.ParseDuration(strings.TrimPrefix(text, "-")); err == nil {
		return now.Add(-age), nil
	}
	text = strings.Replace(text, " ", "T", 1)
	for _, layout := range []string{"2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly} {
		for _, zone := range []string{"", "Z07:00", "Z0700"} {
			if t, err := time.ParseInLocation(layout+zone, text, now.Location()); err == nil {
				return t, nil
			}
		}
	}
	return now, errors.New("expected an age such as 15m or 7d, or a time such as 2026-03-01 or 2026-03-01T14:30:00Z")
}

// filter removes the records outside the time range. Producers set timestamps, so they are in no order.
func (s selection) filter(records []*kgo.Record) []*kgo.Record {
	return slices.DeleteFunc(records, func(r *kgo.Record) bool {
		timestamp := r.Timestamp.UnixMilli()
		return timestamp < s.since || s.until != noUntil && timestamp >= s.until
	})
}
