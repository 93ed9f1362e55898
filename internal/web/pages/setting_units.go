package pages

import (
	"math"
	"strconv"
	"strings"
)

// specialValues holds the values of a topic's keys that are no amounts.
var specialValues = map[string]string{
	"retention.ms=-1":          "unlimited",
	"retention.bytes=-1":       "unlimited",
	"local.retention.ms=-1":    "unlimited",
	"local.retention.bytes=-1": "unlimited",
	"local.retention.ms=-2":    "as retention.ms",
	"local.retention.bytes=-2": "as retention.bytes",
}

type unit struct {
	size             int64
	singular, plural string
}

// These begin with the largest unit.
var (
	timeUnits = []unit{
		{86_400_000, "day", "days"},
		{3_600_000, "hour", "hours"},
		{60_000, "minute", "minutes"},
		{1000, "second", "seconds"},
		{1, "ms", "ms"},
	}
	sizeUnits = []unit{
		{1 << 40, "TiB", "TiB"},
		{1 << 30, "GiB", "GiB"},
		{1 << 20, "MiB", "MiB"},
		{1 << 10, "KiB", "KiB"},
		{1, "byte", "bytes"},
	}
)

// readableSetting returns the value of a topic's key in words, or "" if it reads best as it is.
func readableSetting(key, value string) string {
	if words, isSpecial := specialValues[key+"="+value]; isSpecial {
		return words
	}
	n, err := strconv.ParseInt(value, 10, 64)
	switch {
	case err != nil || n <= 0:
		return ""
	case n == math.MaxInt64:
		return "unlimited"
	case strings.HasSuffix(key, ".ms"):
		return inUnits(n, timeUnits)
	case strings.HasSuffix(key, ".bytes"):
		return inUnits(n, sizeUnits)
	}
	return ""
}

// inUnits writes a positive amount in the largest unit that it reaches, and says if that rounds it.
func inUnits(n int64, units []unit) string {
	for n < units[0].size {
		units = units[1:]
	}
	u := units[0]
	number := strings.TrimSuffix(strconv.FormatFloat(float64(n)/float64(u.size), 'f', 1, 64), ".0")
	text := number + " " + u.plural
	if number == "1" {
		text = number + " " + u.singular
	}
	if isExact := n%u.size*10%u.size == 0; !isExact {
		return "about " + text
	}
	return text
}
