package java

import (
	"cmp"
	"errors"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// ParseDuration reads ISO 8601 durations of days, hours, minutes and seconds, as Java's Duration does.
func ParseDuration(text string) (time.Duration, error) {
	re := regexp.MustCompile(`(?i)^([-+]?)P(?:([-+]?\d+)D)?` +
		`(T(?:([-+]?\d+)H)?(?:([-+]?\d+)M)?(?:([-+]?\d+(?:[.,]\d{0,9})?)S)?)?$`)
	// The groups in m are: 1 the sign, 2 days, 3 the whole part from T on, 4 hours, 5 minutes, 6 seconds.
	m := re.FindStringSubmatch(text)
	hasAmount := m != nil && cmp.Or(m[2], m[4], m[5], m[6]) != ""
	if !hasAmount {
		return 0, errors.New("Text cannot be parsed to a Duration")
	}
	var total float64
	for _, part := range []struct {
		text string
		unit time.Duration
	}{{m[2], 24 * time.Hour}, {m[4], time.Hour}, {m[5], time.Minute}, {m[6], time.Second}} {
		if part.text != "" {
			n, err := strconv.ParseFloat(strings.ReplaceAll(part.text, ",", "."), 64)
			if err != nil {
				return 0, errors.New("Text cannot be parsed to a Duration")
			}
			total += n * float64(part.unit)
		}
	}
	if m[1] == "-" {
		total = -total
	}
	const longest = 290 * 365 * 24 * float64(time.Hour) // Above about 292 years, a time.Duration overflows.
	return time.Duration(min(max(total, -longest), longest)), nil
}
