package zkcli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/tool/opt"
)

// optionSpec lists the options of a command. Every option is written with one dash, however long its name.
type optionSpec struct {
	flags            []string // the options without a value
	values           []string // the options that take a value
	repeatable       []string // those among values whose values are all used
	exclusive        []string // a group of options of which at most one may be given
	missingGroupText string   // if set, one of exclusive is required; the error then shows this text
}

func (s *optionSpec) has(name string) bool {
	return slices.Contains(s.flags, name) || slices.Contains(s.values, name)
}

func (s *optionSpec) takesValue(name string) bool { return slices.Contains(s.values, name) }

// parsedArgs holds the options and the positional arguments of a command.
type parsedArgs struct {
	opts      map[string]string   // the value of each option, see resolveRepeats; "" for a flag
	args      []string            // the positional arguments, starting with the command's name
	allValues map[string][]string // all values of each option
}

func (p *parsedArgs) has(name string) bool {
	_, ok := p.opts[name]
	return ok
}

// parseError is an error in a command's options. Apache's shell prints it with the name of its exception
// class.
type parseError struct{ class, text string }

func (e *parseError) Error() string { return "org.apache.commons.cli." + e.class + ": " + e.text }

// parse follows the rules of Apache Commons CLI, which Apache's shell uses. Options may appear anywhere, and
// single-letter options may be combined. A value may follow its option directly, after an equals sign, or as
// the next word.
func (s *optionSpec) parse(words []string) (*parsedArgs, error) {
	p := &parsedArgs{opts: map[string]string{}, allValues: map[string][]string{}}
	r := optionParser{spec: s, out: p}
	for i, w := range words {
		var err error
		switch {
		case r.endOfOptions || i == 0:
			p.args = append(p.args, w)
		case r.pendingOption != "" && !s.isOption(w):
			r.setValue(w)
		case w == "--":
			if err = r.checkNoPendingOption(); err == nil {
				r.endOfOptions = true
			}
		case len(w) < 2 || w[0] != '-':
			p.args = append(p.args, w)
		default:
			err = r.parseOptionWord(w)
		}
		if err != nil {
			return nil, err
		}
	}
	if err := r.checkNoPendingOption(); err != nil {
		return nil, err
	}
	if s.missingGroupText != "" && r.chosenExclusive == "" {
		return nil, &parseError{"MissingOptionException", "Missing required option: " + s.missingGroupText}
	}
	return p, nil
}

// resolveRepeats gives a repeated option its first value, as Commons CLI does, and warns of the others.
func (s *optionSpec) resolveRepeats(warnings io.Writer, p *parsedArgs) {
	for _, name := range s.values {
		if p.has(name) && !slices.Contains(s.repeatable, name) {
			p.opts[name] = opt.UseFirst.Pick(warnings, "-"+name, p.allValues[name])
		}
	}
}

// isOption reports whether a word that could be a value is an option instead. Negative numbers are values.
func (s *optionSpec) isOption(w string) bool {
	if len(w) < 2 || w[0] != '-' || strings.Trim(w[1:], "0123456789.") == "" {
		return false
	}
	name, _, _ := strings.Cut(strings.TrimLeft(w, "-"), "=")
	return w == "--" || s.has(name) || s.has(w[1:2])
}

// optionParser holds the state of optionSpec.parse between words.
type optionParser struct {
	spec            *optionSpec
	out             *parsedArgs
	pendingOption   string // the option that still needs its value
	chosenExclusive string // the option that was given from the exclusive group
	endOfOptions    bool   // "--" was seen, so the remaining words are positional
}

func (r *optionParser) checkNoPendingOption() error {
	if r.pendingOption != "" {
		return &parseError{"MissingArgumentException", "Missing argument for option: " + r.pendingOption}
	}
	return nil
}

func (r *optionParser) setValue(value string) {
	r.out.opts[r.pendingOption] = value
	r.out.allValues[r.pendingOption] = append(r.out.allValues[r.pendingOption], value)
	r.pendingOption = ""
}

func (r *optionParser) addOption(name string) error {
	if err := r.checkNoPendingOption(); err != nil {
		return err
	}
	if slices.Contains(r.spec.exclusive, name) {
		if r.chosenExclusive != "" && r.chosenExclusive != name {
			return &parseError{"AlreadySelectedException", fmt.Sprintf(
				"The option '%s' was specified but an option from this group has already been selected: '%s'",
				name, r.chosenExclusive)}
		}
		r.chosenExclusive = name
	}
	if r.spec.takesValue(name) {
		r.pendingOption = name
	} else {
		r.out.opts[name] = ""
	}
	return nil
}

// parseOptionWord parses a word that begins with a dash.
func (r *optionParser) parseOptionWord(w string) error {
	unknown := &parseError{"UnrecognizedOptionException", "Unrecognized option: " + w}
	if strings.HasPrefix(w, "--") {
		return unknown
	}
	if r.spec.has(w[1:]) {
		return r.addOption(w[1:])
	}
	if name, value, ok := strings.Cut(w[1:], "="); ok && r.spec.takesValue(name) {
		if err := r.addOption(name); err != nil {
			return err
		}
		r.setValue(value)
		return nil
	}
	for i := 1; i < len(w); i++ {
		name := w[i : i+1]
		if !r.spec.has(name) {
			return unknown
		}
		if err := r.addOption(name); err != nil {
			return err
		}
		if r.pendingOption != "" && i+1 < len(w) {
			r.setValue(w[i+1:])
			return nil
		}
	}
	return nil
}
