// Package opt parses command lines the way Apache Kafka's tools do. A long option takes one or two dashes, a
// value follows a space or an equals sign, and some values are optional. General-purpose flag libraries do
// not accept this syntax, and their error messages differ from Apache's.
package opt

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
)

// Arity says whether an option takes a value.
type Arity uint8

// The possible values of Arity.
const (
	None     Arity = iota // takes no value
	Required              // must have a value, which may look like an option unless Spec.Argparse is set
	Optional              // takes the next word as its value, unless it looks like an option
	Many                  // takes one or more values, up to the next word that looks like an option
)

// Flag describes one option.
type Flag struct {
	Name  string // without dashes
	Short string // a one-letter form or an alias; may be empty
	Arity Arity
	Arg   string // the placeholder in the help text; with one such as "ms" or "bytes", values may have units
	Help  string

	OnRepeat         Repeat
	NeedsOneOf       []string // if not empty, the option is refused without one of these
	SelectsJSONArray bool     // with this option, the command prints a JSON array
}

// Value returns a Flag that requires a value.
func Value(name, arg, help string) Flag {
	return Flag{Name: name, Arity: Required, Arg: arg, Help: help}
}

// WithShort returns the flag with a one-letter form or an alias.
func (f Flag) WithShort(short string) Flag {
	f.Short = short
	return f
}

// Spec describes a tool and lists its options in the order of the help text.
type Spec struct {
	About string
	Flags []Flag
	// Argparse selects the rules and error messages of argparse4j. Otherwise those of JOpt Simple apply. Each of
	// Apache's tools uses one of these two Java parsers. With argparse4j, an option may be abbreviated to any
	// unique prefix. Parse lists the other differences.
	Argparse bool
	// IsLocal, if set, reports whether a command line of a client tool is complete without a cluster.
	IsLocal func(*Options) bool
	// DeletesOnLocalhost marks a tool that deletes or rewinds, and whose default address is localhost. It
	// ignores the address in the command line's client file, and follows the default profile only with consent.
	DeletesOnLocalhost bool
	// Subcommand is the name of the subcommand that these options belong to, if any.
	Subcommand string
}

// Options is a parsed command line.
type Options struct {
	values     map[string][]string // by option name; nil for an option given without a value
	order      []string            // the option names in command-line order, with repeats
	Positional []string            // the positional arguments; see also Parse
	Warnings   string              // a line for each option that has lost values; see Repeat
}

// Error is an invalid command line. The errors of this package have the same text as Apache's.
type Error struct{ Text string }

func (e *Error) Error() string { return e.Text }

// Errorf returns an Error with a formatted text.
func Errorf(format string, args ...any) error { return &Error{fmt.Sprintf(format, args...)} }

func (s *Spec) findFlag(name string) *Flag {
	for i := range s.Flags {
		if f := &s.Flags[i]; f.Name == name || f.Short != "" && f.Short == name {
			return f
		}
	}
	switch name {
	case "help", "strict", "version":
		return &Flag{Name: name}
	case "b":
		if f := s.findFlag("bootstrap-server"); f != nil {
			return f
		}
	}
	if s.Argparse {
		return s.findByPrefix(name)
	}
	return nil
}

// findByPrefix returns the only option whose name starts with prefix, or nil if none or several do.
func (s *Spec) findByPrefix(prefix string) *Flag {
	var match *Flag
	for i := range s.Flags {
		if prefix != "" && strings.HasPrefix(s.Flags[i].Name, prefix) {
			if match != nil {
				return nil
			}
			match = &s.Flags[i]
		}
	}
	return match
}

// TakesValue reports whether word is an option that requires the next word as its value.
func (s *Spec) TakesValue(word string) bool {
	name := strings.TrimPrefix(strings.TrimPrefix(word, "-"), "-")
	f := s.findFlag(name)
	return f != nil && (f.Arity == Required || f.Arity == Many)
}

// DisplayName returns an option's name as argparse4j prints it in errors, such as "--config/-c".
func (s *Spec) DisplayName(name string) string {
	if f := s.findFlag(name); f != nil && f.Short != "" {
		return "--" + name + "/-" + f.Short
	}
	return "--" + name
}

// UsageLine formats the options for a usage line. Those that are not named in required are in brackets.
func (s *Spec) UsageLine(required []string) string {
	var b strings.Builder
	for i := range s.Flags {
		f := &s.Flags[i]
		text := "--" + f.Name
		if f.Arity != None {
			text += " " + strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_"))
		}
		isRequired := false
		for _, r := range required {
			isRequired = isRequired || r == f.Name
		}
		if !isRequired {
			text = "[" + text + "]"
		}
		b.WriteString(" " + text)
	}
	return b.String()
}

// Parse parses args. If s.Argparse is set, unknown options are added to Options.Positional instead of causing
// an error, and a word that looks like an option is never taken as a value.
func (s *Spec) Parse(args []string) (*Options, error) { return s.parse(args, false) }

// ParseWithOverrides is like Parse, but allows the rule Override, unless args include --strict.
func (s *Spec) ParseWithOverrides(args []string) (*Options, error) { return s.parse(args, true) }

func (s *Spec) parse(args []string, mayOverride bool) (*Options, error) {
	o := &Options{values: make(map[string][]string)}
	for i := 0; i < len(args); i++ {
		word := args[i]
		if word == "--" {
			o.Positional = append(o.Positional, args[i+1:]...)
			break
		}
		if !s.looksLikeOption(word) {
			o.Positional = append(o.Positional, word)
			continue
		}
		name, value, hasValue := strings.Cut(strings.TrimPrefix(word[1:], "-"), "=")
		f := s.findFlag(name)
		if f == nil && s.Argparse {
			o.Positional = append(o.Positional, word)
			continue
		}
		if f == nil {
			return nil, Errorf("%s is not a recognized option", name)
		}
		used, err := o.addOption(s, f, args[i+1:], value, hasValue)
		if err != nil {
			return nil, err
		}
		i += used
		o.order = append(o.order, f.Name)
	}
	if s.isDryRunLost(args, o) {
		return nil, Errorf("--dry-run stands where a value is expected")
	}
	for _, f := range s.Flags {
		if o.Has(f.Name) && len(f.NeedsOneOf) > 0 && !o.Has(f.NeedsOneOf...) {
			return nil, Errorf("--%s needs --%s", f.Name, strings.Join(f.NeedsOneOf, " or --"))
		}
	}
	if err := s.resolveRepeats(o, mayOverride && !o.Has("strict")); err != nil {
		return nil, err
	}
	return o, nil
}

// isDryRunLost reports whether --dry-run was read as a value, so that the command would make its changes.
// That happens in `--input-topics $EMPTY --dry-run`.
func (s *Spec) isDryRunLost(args []string, o *Options) bool {
	given := slices.Contains(args, "--dry-run") || slices.Contains(args, "-dry-run")
	return given && s.findFlag("dry-run") != nil && !o.Has("dry-run")
}

// Occurrences returns those of the named options that were given, in command-line order. A name appears in
// the result once for each time that the option was given.
func (o *Options) Occurrences(names ...string) []string {
	isOtherOption := func(name string) bool { return !slices.Contains(names, name) }
	return slices.DeleteFunc(slices.Clone(o.order), isOtherOption)
}

func (s *Spec) missingValueError(f *Flag, following []string) error {
	switch {
	case !s.Argparse:
		return Errorf("Option %s requires an argument", f.Name)
	case f.Arity == Many:
		return Errorf("argument %s: expected at least one argument", s.DisplayName(f.Name))
	case len(following) > 0 && following[0][1] != '-' && s.findFlag(following[0][1:]) == nil:
		return Errorf("argument %s: expected one argument. Write --%s=VALUE if the value begins with a dash.",
			s.DisplayName(f.Name), f.Name)
	}
	return Errorf("argument %s: expected one argument", s.DisplayName(f.Name))
}

// addOption records one occurrence of f, and returns how many of the following words it used as values. If
// hasValue is set, value is the text that followed an equals sign.
func (o *Options) addOption(s *Spec, f *Flag, following []string, value string, hasValue bool) (int, error) {
	used := 0
	switch {
	case f.Arity == None:
		if _, alreadyGiven := o.values[f.Name]; !alreadyGiven {
			o.values[f.Name] = nil
		}
		return 0, nil
	case hasValue:
	case f.Arity == Many:
		for used < len(following) && !s.looksLikeOption(following[used]) {
			used++
		}
		if used == 0 {
			return 0, s.missingValueError(f, following)
		}
		o.values[f.Name] = append(o.values[f.Name], following[:used]...)
		return used, nil
	case f.Arity == Required:
		if len(following) == 0 || s.Argparse && s.looksLikeOption(following[0]) {
			return 0, s.missingValueError(f, following)
		}
		value, used = following[0], 1
	case len(following) > 0 && !s.looksLikeOption(following[0]):
		value, used = following[0], 1
	default:
		if _, alreadyGiven := o.values[f.Name]; !alreadyGiven {
			o.values[f.Name] = nil
		}
		return 0, nil
	}
	o.values[f.Name] = append(o.values[f.Name], inUnit(f.Arg, value))
	return used, nil
}

// looksLikeOption reports whether word starts with a dash and is neither a lone dash nor a negative number.
func (s *Spec) looksLikeOption(word string) bool {
	if len(word) < 2 || word[0] != '-' {
		return false
	}
	_, err := strconv.ParseFloat(word, 64)
	return err != nil
}

// Has reports whether any of the options was given.
func (o *Options) Has(names ...string) bool {
	for _, n := range names {
		if _, ok := o.values[n]; ok {
			return true
		}
	}
	return false
}

// Set gives an option a value that does not come from the command line.
func (o *Options) Set(name, value string) { o.values[name] = []string{value} }

// AllValues returns every value of an option. It is for those with UseAll or Many.
func (o *Options) AllValues(name string) []string { return o.values[name] }

// SingleValue returns the value of an option, or "" if it has none. It fails if the option has several
// values.
func (o *Options) SingleValue(name string) (string, error) {
	switch v := o.values[name]; len(v) {
	case 0:
		return "", nil
	case 1:
		return v[0], nil
	default:
		return "", repeatedError(name)
	}
}

// ValueOr returns the last value of an option, or def if it has none.
func (o *Options) ValueOr(name, def string) string {
	if v := o.values[name]; len(v) > 0 {
		return v[len(v)-1]
	}
	return def
}

// Int is like Options.Int64, but the value must fit in 32 bits.
func (o *Options) Int(name string, def int) (int, error) {
	v, err := o.Int64(name, int64(def))
	if err == nil && v != int64(int32(v)) {
		return 0, Errorf("Cannot parse argument '%d' of option %s", v, name)
	}
	return int(v), err
}

// Int64 returns the single value of an option as an integer, or def if it is absent or empty.
func (o *Options) Int64(name string, def int64) (int64, error) {
	v, err := o.SingleValue(name)
	if err != nil || !o.Has(name) || v == "" {
		return def, err
	}
	n, err := strconv.ParseInt(v, 10, 64)
	if err != nil {
		return 0, Errorf("Cannot parse argument '%s' of option %s", v, name)
	}
	return n, nil
}

// Require returns an error for the first of the options that was not given.
func (o *Options) Require(names ...string) error {
	for _, n := range names {
		if !o.Has(n) {
			return Errorf("Missing required argument \"[%s]\"", n)
		}
	}
	return nil
}

// RequireArgparse is like Require, but with the error message of argparse4j.
func (o *Options) RequireArgparse(names ...string) error {
	for _, n := range names {
		if !o.Has(n) {
			return Errorf("argument --%s is required", n)
		}
	}
	return nil
}

// RejectWith returns an error if the option name was given together with any of the others.
func (o *Options) RejectWith(name string, others ...string) error {
	if !o.Has(name) {
		return nil
	}
	for _, other := range others {
		if other != name && o.Has(other) {
			return Errorf("Option \"[%s]\" can't be used with option \"[%s]\"", name, other)
		}
	}
	return nil
}

// Count returns how many of the options were given.
func (o *Options) Count(names ...string) int {
	n := 0
	for _, name := range names {
		if o.Has(name) {
			n++
		}
	}
	return n
}

// helpColumn is the column at which descriptions start in the help text.
const helpColumn = 44

// WriteHelp prints the table of options.
func (s *Spec) WriteHelp(w io.Writer) {
	fmt.Fprintf(w, "%-*s%s\n%-*s%s\n", helpColumn, "Option", "Description", helpColumn, "------", "-----------")
	for i := range s.Flags {
		s.Flags[i].writeHelp(w)
	}
	(&Flag{Name: "strict", Help: "Fail if any part of the job fails. KALDA_STRICT=1 does the same."}).writeHelp(w)
	(&Flag{Name: "help", Help: "Print usage information."}).writeHelp(w)
	(&Flag{Name: "version", Help: "Display Kafka version."}).writeHelp(w)
}

func (f Flag) writeHelp(w io.Writer) {
	left := "--" + f.Name
	if f.Name == "bootstrap-server" && f.Short == "" {
		f.Short = "b" // See findFlag.
	}
	if len(f.Short) > 2 {
		left += ", --" + f.Short
	} else if f.Short != "" {
		left = "-" + f.Short + ", " + left
	}
	switch f.Arity {
	case Required, Many:
		left += " <" + f.Arg + ">"
	case Optional:
		left += " [" + f.Arg + "]"
	}
	lines := wrap(f.Help, 110-helpColumn)
	if len(left) >= helpColumn {
		fmt.Fprintln(w, left)
		left = ""
	}
	for _, line := range lines {
		fmt.Fprintf(w, "%-*s%s\n", helpColumn, left, line)
		left = ""
	}
}

// wrap breaks text into lines of at most width columns.
func wrap(text string, width int) []string {
	var lines []string
	line := ""
	for word := range strings.FieldsSeq(text) {
		switch {
		case line == "":
			line = word
		case len(line)+1+len(word) <= width:
			line += " " + word
		default:
			lines = append(lines, line)
			line = word
		}
	}
	return append(lines, line)
}
