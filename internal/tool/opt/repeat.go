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
	// Override lets a script append an option to a list of common ones. It is a warning, and Options.ValueOr
	// returns the last value, but Options.SingleValue fails. Outside ParseWithOverrides it means Refuse.
	Override Repeat = iota
	Refuse          // an error, unless the tool only reads; with Spec.Argparse, the same as UseLast
	UseAll          // the tool reads Options.AllValues
	UseFirst        // a warning
	UseLast         // a warning
)

// Values returns a Flag that requires a value and may be repeated.
func Values(name, arg, help string) Flag { return Value(name, arg, help).IfRepeated(UseAll) }

// Target returns a Flag that names what a tool changes. A second value is refused, because the tool would
// otherwise report success after a part of its job.
func Target(name, arg, help string) Flag { return Value(name, arg, help).IfRepeated(Refuse) }

// IfRepeated returns the flag with another rule for repeats.
func (f Flag) IfRepeated(rule Repeat) Flag {
	f.OnRepeat = rule
	return f
}

// resolveRepeats applies each option's rule.
func (s *Spec) resolveRepeats(o *Options, mayOverride bool) error {
	var warnings strings.Builder
	for _, f := range s.Flags {
		values := o.values[f.Name]
		if len(values) < 2 || f.OnRepeat == UseAll || f.Arity == Many {
			continue
		}
		picksOne := f.OnRepeat == UseFirst || f.OnRepeat == UseLast || s.Argparse
		isOverridable := f.OnRepeat == Override || o.Has("describe", "list") // These change no target.
		switch {
		case picksOne || !differ(values):
			o.values[f.Name] = []string{f.OnRepeat.Pick(&warnings, "--"+f.Name, values)}
		case isOverridable && mayOverride:
			fmt.Fprintf(&warnings, "Warning: --%s is given more than once; the earlier values are not used.\n", f.Name)
		default:
			return repeatedError(f.Name)
		}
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
