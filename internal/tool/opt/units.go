package opt

import (
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"
)

var durationUnits = map[string]int64{
	"ms": int64(time.Millisecond), "s": int64(time.Second), "m": int64(time.Minute), "min": int64(time.Minute),
	"h": int64(time.Hour), "d": int64(24 * time.Hour), "w": int64(7 * 24 * time.Hour),
}

var sizeUnits = map[string]int64{
	"b": 1, "kb": 1e3, "mb": 1e6, "gb": 1e9, "tb": 1e12,
	"kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40,
}

// ParseDuration reads a duration such as 7d, 1.5h or 1h30m.
func ParseDuration(text string) (time.Duration, error) {
	nanoseconds, ok := sumTerms(text, durationUnits)
	if !ok {
		return 0, Errorf("%q is not a duration such as 500ms, 30s, 15min, 12h or 7d", text)
	}
	return time.Duration(nanoseconds), nil
}

// ParseSize reads a number of bytes such as 10GiB or 1.5MB.
func ParseSize(text string) (int64, error) {
	bytes, ok := sumTerms(strings.ToLower(text), sizeUnits)
	if !ok {
		return 0, Errorf("%q is not a size such as 500MB or 10GiB", text)
	}
	return bytes, nil
}

// sumTerms adds up one or more numbers that each have a unit, and rounds down. It fails on overflow.
func sumTerms(text string, units map[string]int64) (int64, bool) {
	term := regexp.MustCompile(`^(\d+(?:\.\d+)?) ?([a-z]+)`)
	sum := new(big.Rat)
	for rest := text; rest != ""; {
		match := term.FindStringSubmatch(rest)
		if match == nil || units[match[2]] == 0 {
			return 0, false
		}
		number, ok := new(big.Rat).SetString(match[1])
		if !ok {
			return 0, false
		}
		sum.Add(sum, number.Mul(number, big.NewRat(units[match[2]], 1)))
		rest = rest[len(match[0]):]
	}
	whole := new(big.Int).Quo(sum.Num(), sum.Denom())
	return whole.Int64(), text != "" && whole.IsInt64()
}

// inUnit converts a duration or a size to a plain number of unit, which is spelled as in Flag.Arg. It returns
// any other text unchanged, so that its reader accepts or refuses it as Apache's would.
func inUnit(unit, text string) string {
	switch unit {
	case "ms":
		return inSteps(time.Millisecond, text)
	case "seconds":
		return inSteps(time.Second, text)
	case "minutes":
		return inSteps(time.Minute, text)
	case "bytes", "bytes/s":
		per := strings.TrimPrefix(unit, "bytes")
		if bytes, err := ParseSize(strings.TrimSuffix(text, per)); err == nil {
			return strconv.FormatInt(bytes, 10)
		}
	}
	return text
}

func inSteps(step time.Duration, text string) string {
	d, err := ParseDuration(text)
	if err != nil || d%step != 0 {
		return text
	}
	return strconv.FormatInt(int64(d/step), 10)
}

var unitOfKeySuffix = map[string]string{
	".ms": "ms", ".seconds": "seconds", ".minutes": "minutes",
	".bytes": "bytes", ".size": "bytes", ".memory": "bytes",
	"_byte_rate": "bytes/s", ".throttled.rate": "bytes/s", ".bytes.per.second": "bytes/s",
}

// SettingValue converts a duration or a size to the unit in the name of one of Kafka's settings, so that 7d
// becomes 604800000 for retention.ms. It returns any other value unchanged.
func SettingValue(key, value string) string {
	for suffix, unit := range unitOfKeySuffix {
		if strings.HasSuffix(key, suffix) {
			return inUnit(unit, value)
		}
	}
	return value
}

// MayMeanMonths reports whether a retention such as 6m is so short that it may have been meant in months.
func MayMeanMonths(value string) bool {
	const maxMonths = 24
	number, hasUnit := strings.CutSuffix(value, "m")
	n, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	return hasUnit && err == nil && n <= maxMonths
}
