package manifest

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/tool/opt"
)

// SettingValue returns the value of a topic's setting as brokers show it: 7d becomes 604800000, and TRUE
// becomes true. It checks only the type. The cluster's brokers know best which keys and ranges they accept.
func SettingValue(key, text string) (string, error) {
	known := config.TopicKey(key)
	if known == nil {
		return strings.TrimSpace(text), nil
	}
	wanted, isValid := "", true
	switch known.Type {
	case schema.Int, schema.Short, schema.Long:
		if strings.HasSuffix(key, "retention.ms") && opt.MayMeanMonths(text) {
			return "", fmt.Errorf("%s: %s could mean minutes or months; write %[2]sin, or days as in 180d", key, text)
		}
		number := withoutUnit(key, text)
		if _, isValid = schema.ParseInt(known.Type, number); isValid {
			text = number
		}
		wanted = describeNumber(key, known.Type)
	case schema.Double:
		_, isValid = schema.ParseFloat(text)
		wanted = "a number such as 0.5"
	case schema.Boolean:
		_, isValid = schema.ParseBool(text)
		wanted = "true or false"
	}
	if !isValid {
		return "", fmt.Errorf("%s must be %s, but is %q", key, wanted, text)
	}
	return known.Canonical(text), nil
}

func describeNumber(key string, kind schema.Type) string {
	switch {
	case strings.HasSuffix(key, ".ms"):
		return "a whole number of milliseconds, or a duration such as 30s, 15min, 12h or 7d"
	case strings.HasSuffix(key, ".bytes") && kind == schema.Int:
		return "a whole number of bytes, or a size such as 500KB or 10MiB, below 2GiB"
	case strings.HasSuffix(key, ".bytes"):
		return "a whole number of bytes, or a size such as 500MB or 10GiB"
	}
	return "a whole number"
}

// withoutUnit converts a duration or a size to the unit in the key's name, and returns other texts unchanged.
func withoutUnit(key, text string) string {
	text = wholeNumber(strings.TrimSpace(text))
	if _, err := strconv.ParseInt(text, 10, 64); err == nil {
		return text
	}
	return opt.SettingValue(key, text)
}

// wholeNumber returns the digits of a whole number that a program has written as a float, such as 6.0 or
// Helm's 6.048e+08. It returns other texts unchanged, also 1.000, which may mean a thousand.
func wholeNumber(text string) string {
	const largestExact = 1 << 53
	if !strings.HasSuffix(text, ".0") && !strings.ContainsAny(text, "eE") {
		return text
	}
	number, err := strconv.ParseFloat(text, 64)
	if err != nil || number != math.Trunc(number) || math.Abs(number) > largestExact {
		return text
	}
	return strconv.FormatInt(int64(number), 10)
}

// quotaValue reads a quota, which for a rate of bytes may be a size such as 10MiB or 10MiB/s.
func quotaValue(key, text string) (float64, error) {
	number, err := strconv.ParseFloat(withoutUnit(key, text), 64)
	isByteRate := strings.HasSuffix(key, "_byte_rate")
	switch {
	case isByteRate && (err != nil || strings.Contains(withoutUnit(key, text), ".")):
		return 0, fmt.Errorf("%s must be a whole number of bytes, or a size such as 500KB or 10MiB, but is %q", key, text)
	case err != nil:
		return 0, fmt.Errorf("%s must be a number, but is %q", key, text)
	case !(number > 0):
		return 0, fmt.Errorf("%s must be above 0; leave it out for no limit", key)
	}
	return number, nil
}
