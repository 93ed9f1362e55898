package cli

import (
	"errors"
	"fmt"

	"github.com/kalda/kalda/internal/tool/opt"
)

// ErrHandled ends a tool whose messages have been printed already.
var ErrHandled = errors.New("handled")

// UsageError is a mistake on the command line that is answered with the help text.
type UsageError struct{ Text string }

func (e *UsageError) Error() string { return e.Text }

// Usagef returns a UsageError.
func Usagef(format string, args ...any) error { return &UsageError{fmt.Sprintf(format, args...)} }

// AsUsage turns a parser's complaint into one that shows the help text.
func AsUsage(err error) error {
	if e, ok := errors.AsType[*opt.Error](err); ok {
		return &UsageError{e.Text}
	}
	return err
}

// FirstError returns the first error.
func FirstError(errs ...error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// Preamble answers --help, --version and an empty command line as Apache's tools do: help goes to standard
// error and is a failure, since nothing was done. The code is -1 when the tool shall go on.
func (env *Env) Preamble(s *opt.Spec, o *opt.Options, args []string) int {
	if len(args) == 0 || o.Has("help") {
		return env.Usage(s, s.About)
	}
	if o.Has("version") {
		fmt.Fprintln(env.Out, KafkaVersion)
		return 0
	}
	return -1
}

// Usage prints a message and the help text.
func (env *Env) Usage(s *opt.Spec, message string) int {
	fmt.Fprintln(env.Err, message)
	s.WriteHelp(env.Err)
	return 1
}

// Deprecated says on standard output, as Apache's tools do, that an option has a newer name.
func (env *Env) Deprecated(o *opt.Options, format string, pairs ...string) error {
	for i := 0; i+1 < len(pairs); i += 2 {
		old, now := pairs[i], pairs[i+1]
		if !o.Has(old) {
			continue
		}
		if o.Has(now) {
			return Usagef("Options --%s and --%s cannot be specified together.", now, old)
		}
		fmt.Fprintf(env.Out, format+"\n", old, now)
	}
	return nil
}

// Renamed tells who uses an option's old name.
func (env *Env) Renamed(o *opt.Options, old, now string) {
	if o.Has(old) {
		fmt.Fprintf(env.Out, "Option --%s has been deprecated and will be removed in a future version. Use --%s instead.\n", old, now)
	}
}

// Either returns the values of the option under its new or its old name.
func Either(o *opt.Options, now, old string) []string {
	return append(append([]string(nil), o.All(old)...), o.All(now)...)
}

// Handledf prints a complaint without the name of an exception.
func Handledf(env *Env, format string, args ...any) error {
	fmt.Fprintf(env.Err, format+"\n", args...)
	return ErrHandled
}
