package schema

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/format/layout"
	"github.com/kalda/kalda/internal/format/printable"
	"github.com/kalda/kalda/internal/format/textfile"
)

// Key.Valid describes the valid values in this notation, which is parsed each time a value is checked:
//
//	1..           at least 1
//	0..1          from 0 to 1
//	-1|1..9       -1, or from 1 to 9
//	one:a,b       a or b
//	anycase:a,b   the same, in any case
//	list          a list without empty elements
//	list+         the same, with at least one element
//	list:a,b      a list whose elements are a or b; list+:a,b has at least one
//	nonempty      a string that is not empty
//	word          a string that cannot contain "#" or quotes
//	host          a word that is a host name or an address
//	path          a file or directory, or a list of them; path+ has at least one
//	replicas      * or a list of partition:broker
//	reset         a value of share.auto.offset.reset

// invalidValueError returns the error for an invalid value. It has Apache Kafka's wording, because users
// search for that.
func invalidValueError(k *Key, value, reason string) error {
	if strings.HasSuffix(k.Name, "Store.type") { // A store's type and its password are easily swapped.
		value = Hidden
	}
	return fmt.Errorf("Invalid value %s for configuration %s: %s",
		k.HideSecret(printable.RedactURLs(value)), k.Name, HideSecret(printable.RedactURLs(reason)))
}

// Check returns an error if a value does not have the key's type or is not among its valid values.
func (k *Key) Check(value string) error {
	if err := k.checkPath(value); err != nil {
		return err
	}
	switch k.Type {
	case Boolean:
		if _, ok := ParseBool(value); !ok {
			return invalidValueError(k, value, "Expected value to be either true or false")
		}
	case Int, Short, Long:
		n, ok := ParseInt(k.Type, value)
		if !ok {
			return invalidValueError(k, value, "Not a number of type "+k.Type.String())
		}
		return k.checkRange(strconv.FormatInt(n, 10), func(bound string) int {
			b, _ := strconv.ParseInt(bound, 10, 64)
			return cmp.Compare(n, b)
		})
	case Double:
		f, ok := ParseFloat(value)
		if !ok {
			return invalidValueError(k, value, "Not a number of type DOUBLE")
		}
		return k.checkRange(value, func(bound string) int {
			b, _ := strconv.ParseFloat(bound, 64)
			return cmp.Compare(f, b)
		})
	case List:
		return k.checkList(ParseList(value))
	case Str:
		return k.checkString(Trim(value))
	}
	return nil
}

// checkRange checks a number against the range in Valid. compareTo compares the number with a bound.
func (k *Key) checkRange(value string, compareTo func(bound string) int) error {
	spec, exception := k.Valid, ""
	if before, after, ok := strings.Cut(spec, "|"); ok {
		exception, spec = before, after
		if compareTo(exception) == 0 {
			return nil
		}
	}
	lo, hi, ok := strings.Cut(spec, "..")
	if !ok {
		return nil
	}
	tooLow, tooHigh := lo != "" && compareTo(lo) < 0, hi != "" && compareTo(hi) > 0
	switch {
	case (tooLow || tooHigh) && exception != "":
		return invalidValueError(k, value, "Value must be between "+lo+" and "+hi+" or equal to "+exception)
	case tooLow:
		return invalidValueError(k, value, "Value must be at least "+lo)
	case tooHigh:
		return invalidValueError(k, value, "Value must be no more than "+hi)
	}
	return nil
}

func (k *Key) checkString(value string) error {
	kind, names, _ := strings.Cut(k.Valid, ":")
	switch kind {
	case "one":
		if !isOneOf(names, value, false) {
			return invalidValueError(k, value, "String must be one of: "+strings.ReplaceAll(names, ",", ", "))
		}
	case "anycase":
		if !isOneOf(names, value, true) {
			return invalidValueError(k, value,
				"String must be one of (case insensitive): "+strings.ReplaceAll(names, ",", ", "))
		}
	case "nonempty":
		if value == "" {
			return invalidValueError(k, value, "String must be non-empty")
		}
	case "reset":
		if _, isDuration := ParseResetDuration(value); value != "latest" && value != "earliest" && !isDuration {
			return invalidValueError(k, value, "Invalid value `"+value+"` for configuration "+k.Name+". The value must be either 'earliest', 'latest' or of the format 'by_duration:<PnDTnHnMn.nS>'.")
		}
	}
	return nil
}

func (k *Key) checkList(values []string) error {
	kind, names, hasNames := strings.Cut(k.Valid, ":")
	if kind == "replicas" {
		return k.checkReplicas(values)
	}
	if strings.HasSuffix(kind, "+") && len(values) == 0 {
		valid := "any non-empty value"
		if hasNames {
			valid = "[" + strings.ReplaceAll(names, ",", ", ") + "]"
		}
		return fmt.Errorf("Configuration '%s' must not be empty. Valid values include: %s",
			k.Name, valid)
	}
	for _, v := range values {
		if v == "" {
			return fmt.Errorf("Configuration '%s' values must not be empty.", k.Name)
		}
		if hasNames && !isOneOf(names, v, false) {
			return invalidValueError(k, v, "String must be one of: "+strings.ReplaceAll(names, ",", ", "))
		}
	}
	return nil
}

func (k *Key) checkReplicas(values []string) error {
	if len(values) == 0 || (len(values) == 1 && values[0] == "*") {
		return nil
	}
	for _, v := range values {
		p, b, ok := strings.Cut(v, ":")
		if !ok || !isDecimalID(p) || !isDecimalID(b) {
			return invalidValueError(k, "["+strings.Join(values, ", ")+"]", k.Name+" must be the literal '*' or a list of replicas in the following format: [partitionId]:[brokerId],[partitionId]:[brokerId],...")
		}
	}
	return nil
}

func isDecimalID(s string) bool {
	for i := range len(s) {
		if s[i] < '0' || s[i] > '9' {
			return false
		}
	}
	return s != "" && len(s) < 11
}

func isOneOf(names, value string, anyCase bool) bool {
	return slices.ContainsFunc(strings.Split(names, ","), func(n string) bool {
		return n == value || anyCase && strings.EqualFold(n, value)
	})
}

// ParseBool accepts true and false in any case.
func ParseBool(s string) (value, ok bool) {
	s = Trim(s)
	switch {
	case strings.EqualFold(s, "true"):
		return true, true
	case strings.EqualFold(s, "false"):
		return false, true
	}
	return false, false
}

// ParseInt parses a decimal number that fits the type.
func ParseInt(t Type, s string) (int64, bool) {
	size := 64
	switch t {
	case Int:
		size = 32
	case Short:
		size = 16
	}
	n, err := strconv.ParseInt(strings.Map(textfile.ASCIIDigit, strings.TrimSpace(s)), 10, size)
	return n, err == nil
}

// ParseFloat accepts what Java's Double.parseDouble does, except NaN. An infinity becomes the largest finite
// value, which is how the keys' defaults say "no limit".
func ParseFloat(s string) (float64, bool) {
	s = strings.TrimSpace(s)
	if strings.TrimLeft(s, "+-") != "Infinity" && strings.ContainsAny(s, "_iInN") {
		return 0, false
	}
	if s != "" && strings.ContainsRune("fFdD", rune(s[len(s)-1])) {
		s = s[:len(s)-1]
	}
	f, err := strconv.ParseFloat(s, 64)
	return max(-math.MaxFloat64, min(f, math.MaxFloat64)), err == nil || errors.Is(err, strconv.ErrRange)
}

// ParseList splits a list at its commas and trims the elements. A blank text is an empty list.
func ParseList(s string) []string {
	if strings.TrimFunc(s, isJavaSpace) == "" {
		return nil
	}
	list := strings.Split(s, ",")
	for i := range list {
		list[i] = strings.TrimFunc(list[i], isJavaSpace)
	}
	return list
}

// Distinct removes repeated elements from a list, in place, as Apache Kafka does (KIP-1161).
// Empty elements stay.
func Distinct(list []string) []string {
	seen := map[string]bool{}
	return slices.DeleteFunc(list, func(element string) bool {
		repeated := seen[element] && element != ""
		seen[element] = true
		return repeated
	})
}

// Canonical returns a valid value in the form in which DescribeConfigs shows it.
func (k *Key) Canonical(value string) string {
	switch k.Type {
	case Boolean:
		return strings.ToLower(strings.TrimSpace(value))
	case Int, Short, Long:
		if n, ok := ParseInt(k.Type, value); ok {
			return strconv.FormatInt(n, 10)
		}
	case Double:
		if f, ok := ParseFloat(value); ok {
			return layout.Float(f, 64)
		}
	case List:
		return strings.Join(Distinct(ParseList(value)), ",")
	}
	return strings.TrimSpace(value)
}

// String returns the name that Apache Kafka gives the type.
func (t Type) String() string {
	return [...]string{"", "BOOLEAN", "STRING", "INT", "SHORT", "LONG", "DOUBLE", "LIST", "CLASS", "PASSWORD"}[t]
}

// ParseResetDuration parses "by_duration:" followed by a non-negative ISO 8601 duration whose largest unit is
// days.
func ParseResetDuration(s string) (time.Duration, bool) {
	s, ok := strings.CutPrefix(s, "by_duration:P")
	if !ok || s == "" {
		return 0, false
	}
	units, inTime, number, seconds := "D", false, "", 0.0
	for i := range len(s) {
		switch c := s[i]; {
		case c >= '0' && c <= '9' || (c == '.' && inTime):
			number += string(c)
		case c == 'T' && number == "" && !inTime:
			units, inTime = "HMS", true
		default:
			at := strings.IndexByte(units, c)
			n, err := strconv.ParseFloat(number, 64)
			if at < 0 || err != nil || c != 'S' && strings.Contains(number, ".") {
				return 0, false
			}
			seconds += n * secondsPerUnit[c]
			units, number = units[at+1:], ""
		}
	}
	if number != "" || s[len(s)-1] == 'T' {
		return 0, false
	}
	if seconds > math.MaxInt64/float64(time.Second)/2 {
		return math.MaxInt64 / 2, true
	}
	return time.Duration(seconds * float64(time.Second)), true
}

var secondsPerUnit = map[byte]float64{'D': 86400, 'H': 3600, 'M': 60, 'S': 1}

// isJavaSpace reports whether Java's String.trim removes a character.
func isJavaSpace(r rune) bool { return r <= ' ' }
