package cli

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/format/textfile"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/opt"
)

// Command is a sub-command of tools such as kafka-storage, whose first word says what to do.
type Command struct {
	Name     string
	Spec     *opt.Spec
	Required []string
	Run      func(*Env, *opt.Options) int
}

// RunSubcommands runs a tool made of sub-commands. Options in global may stand before the sub-command.
// Mistakes are answered with the usage and a line that begins with the tool's name and "error:", as Apache's
// tools do.
func (env *Env) RunSubcommands(args []string, global *opt.Spec, all []Command) int {
	args, err := expandFiles(args)
	if err != nil {
		fmt.Fprintln(env.Err, err)
		return 1
	}
	before, word, after := splitCommand(global, args)
	for _, a := range before { // the first of them counts, whatever else is wrong
		switch a {
		case "-h", "--help", "-help":
			env.describeCommands(env.Out, global, all)
			return 0
		case "-v", "--version": // of Apache's tools of this kind only kafka-transactions knows them
			fmt.Fprintln(env.Out, KafkaVersion)
			return 0
		}
	}
	if word == "" {
		env.describeCommands(env.Err, nil, all)
		return env.ArgumentError("too few arguments")
	}
	for i := range all {
		if all[i].Name == word {
			return env.runCommand(&all[i], global, before, after)
		}
	}
	env.describeCommands(env.Err, nil, all)
	return env.ArgumentError(fmt.Sprintf("invalid choice: '%s' (choose from '%s')", word,
		strings.Join(names(all),
			"', '")))
}

// ArgumentError prints a mistake as argparse4j does, and returns the exit code.
func (env *Env) ArgumentError(what string) int {
	fmt.Fprintf(env.Err, "%s: error: %s\n", env.Name, what)
	return 1
}

func names(all []Command) []string {
	out := make([]string, len(all))
	for i := range all {
		out[i] = all[i].Name
	}
	return out
}

func (env *Env) describeCommands(w io.Writer, global *opt.Spec, all []Command) {
	fmt.Fprintf(w, "usage: %s [-h] [-v] {%s} ...\n", env.Name, strings.Join(names(all), ","))
	if global == nil {
		return
	}
	fmt.Fprintf(w, "\n%s\n\n", global.About)
	for i := range all {
		fmt.Fprintf(w, "  %-24s %s\n", all[i].Name, all[i].Spec.About)
	}
	if len(global.Flags) > 0 {
		fmt.Fprintln(w)
		global.WriteHelp(w)
	}
}

// splitCommand finds the sub-command: the first word that is no global option or its value.
func splitCommand(global *opt.Spec, args []string) (before []string, word string, after []string) {
	for i := 0; i < len(args); i++ {
		if !strings.HasPrefix(args[i], "-") {
			return args[:i], args[i], args[i+1:]
		}
		if global.TakesValue(args[i]) {
			i++
		}
	}
	return args, "", nil
}

func (env *Env) runCommand(c *Command, global *opt.Spec, before, after []string) int {
	spec := &opt.Spec{
		About: c.Spec.About, Argparse: true,
		Flags: append(append([]opt.Flag(nil), c.Spec.Flags...), global.Flags...),
	}
	for _, a := range after {
		if a == "-h" || a == "--help" || a == "-help" {
			fmt.Fprintf(env.Out, "usage: %s %s [options]\n\n%s\n\n", env.Name, c.Name, c.Spec.About)
			spec.WriteHelp(env.Out)
			return 0
		}
	}
	usage := func(what string) int {
		fmt.Fprintf(env.Err, "usage: %s %s [-h]%s\n", env.Name, c.Name, spec.Line(c.Required))
		return env.ArgumentError(what)
	}
	o, err := spec.Parse(append(append([]string(nil), before...), after...))
	if err != nil {
		return usage(err.Error())
	}
	if len(o.Rest) > 0 {
		return usage(fmt.Sprintf("unrecognized arguments: '%s'", strings.Join(o.Rest, " ")))
	}
	for _, name := range c.Required {
		if !o.Has(name) {
			return usage(fmt.Sprintf("argument %s is required", spec.Both(name)))
		}
	}
	return c.Run(env, o)
}

// RunArgparse runs a tool of this kind that has no sub-commands. Its own complaints are opt.Error and
// usageError.
func (env *Env) RunArgparse(args []string, spec *opt.Spec, required []string,
	do func(*opt.Options) error,
) int {
	for _, a := range args {
		if a == "-h" || a == "--help" || a == "-help" {
			args = nil
		}
	}
	if len(args) == 0 {
		fmt.Fprintf(env.Out, "usage: %s [-h]%s\n\n%s\n\n", env.Name, spec.Line(required), spec.About)
		spec.WriteHelp(env.Out)
		return 0
	}
	spec.Argparse = true
	o, err := spec.Parse(args)
	switch {
	case err != nil:
	case o.Has("version"):
		fmt.Fprintln(env.Out, KafkaVersion) // Apache's tools of this kind refuse it
		return 0
	case len(o.Rest) > 0:
		err = Usagef("unrecognized arguments: '%s'", strings.Join(o.Rest, " "))
	default:
		if err = o.NeedArgument(required...); err == nil {
			err = do(o)
		}
	}
	var mistake *UsageError
	var unreadable *opt.Error
	switch {
	case err == nil:
		return 0
	case errors.As(err, &mistake), errors.As(err, &unreadable):
		fmt.Fprintf(env.Err, "usage: %s [-h]%s\n", env.Name, spec.Line(required))
		return env.ArgumentError(err.Error())
	case !errors.Is(err, ErrHandled):
		fmt.Fprintln(env.Err, java.Throwable(err, env.Name))
	}
	return 1
}

// ArgNumber reads a whole number of so many bits.
func ArgNumber(o *opt.Options, name string, def int64, bits int) (int64, error) {
	text := o.Or(name, "")
	if !o.Has(name) {
		return def, nil
	}
	n, err := strconv.ParseInt(text, 10, bits)
	if err != nil {
		return 0, NotANumber(name, text, map[int]string{32: "Integer", 64: "Long"}[bits])
	}
	return n, nil
}

// NotANumber is argparse4j's error for a value that is not of the Java type kind.
func NotANumber(name, text, kind string) error {
	return Usagef("argument --%s: could not convert '%s' to %s (For input string: \"%s\")", name, text,
		kind, text)
}

// expandFiles replaces @file by the file's lines.
func expandFiles(args []string) ([]string, error) {
	var all []string
	for _, a := range args {
		file, ok := strings.CutPrefix(a, "@")
		if !ok {
			all = append(all, a)
			continue
		}
		data, err := schema.ReadFile(file)
		if err != nil {
			return nil, err
		}
		text, err := textfile.Decode(data)
		if err != nil {
			return nil, textfile.InFile(file, err)
		}
		all = append(all, strings.Split(strings.TrimRight(text, "\n"), "\n")...)
	}
	return all, nil
}
