package opt

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// Repeat says what happens if an option is given with several different values. None is dropped silently.
type Repeat uint8

// The possible values of Repeat. UseFirst and UseLast are for command lines that Apache's tools accept.
const (
	Refuse   Repeat = iota // an error; with Spec.Argparse, the same as UseLast
	UseAll                 // the tool reads Options.AllValues
	UseFirst               // a warning
	UseLast                // a warning
)

// Values returns a Flag that requires a value and may be repeated.
func Values(name, arg, help string) Flag { return Value(name, arg, help).IfRepeated(UseAll) }

// IfRepeated returns the flag with another rule for repeats.
func (f Flag) IfRepeated(rule Repeat) Flag {
	f.OnRepeat = rule
	return f
}

// resolveRepeats leaves at most one value to each option that cannot have more.
func (s *Spec) resolveRepeats(o *Options) error {
	var warnings strings.Builder
	for _, f := range s.Flags {
		if len(o.values[f.Name]) < 2 || f.OnRepeat == UseAll || f.Arity == Many {
			continue
		}
		rule := f.OnRepeat
		if rule == Refuse && s.Argparse {
			rule = UseLast
		}
		if rule == Refuse && differ(o.values[f.Name]) {
			return repeatedError(f.Name)
		}
		o.values[f.Name] = []string{rule.Pick(&warnings, "--"+f.Name, o.values[f.Name])}
	}
	o.Warnings = warnings.String()
	return nil
}

// Pick returns the first of an argument's values for UseFirst and otherwise the last, or "" if it has none.
// It warns if that drops a value, but does not show it, because it may be a secret.
func (r Repeat) Pick(warnings io.Writer, argument string, values []string) string {
	if len(values) == 0 {
		return ""
	}
	value, which := values[len(values)-1], "last"
	if r == UseFirst {
		value, which = values[0], "first"
	}
	if differ(values) {
		fmt.Fprintf(warnings, "Warning: %s is given more than once; only the %s is used.\n", argument, which)
	}
	return value
}

func differ(values []string) bool {
	return slices.ContainsFunc(values, func(v string) bool { return v != values[0] })
}

func repeatedError(name string) error {
	return Errorf("Found multiple arguments for option %s, but you asked for only one", name)
}
