// Package schemas is `kalda schemas`, which lists, shows, checks and registers schemas. It uses only
// Confluent's REST API, so it works with any registry that has it.
package schemas

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/kalda/kalda/internal/format/printable"
	"github.com/kalda/kalda/internal/registry/client"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
	"github.com/kalda/kalda/internal/tool/registryclient"
)

// The first line has the form in which `kalda help` and the completion find sub-commands.
const about = `usage: kalda schemas {list,show,check,register} ...

Works with the schema registry that the profile names in schema.registry.url, or with --schema-registry.
   list [PREFIX]           lists the subjects, with their latest version and compatibility level
   show SUBJECT            shows a version of a subject; with --id in place of SUBJECT, the schema of that id
   check SUBJECT FILE      tests whether the subject's compatibility level allows the schema in FILE
   register SUBJECT FILE   adds that schema to the subject, unless the subject has it already

The schemas of a topic's values belong to the subject TOPIC-value. FILE may be - for standard input.
The exit code is 2 for an incompatible schema, and 1 for any other failure.

   kalda schemas register orders-value order.proto --reference money.proto=money
`

// exitIncompatible lets a pipeline tell a refused change from a failure to check it.
const exitIncompatible = 2

var errIncompatible = errors.New("the schema is incompatible")

func actionFlags() []opt.Flag {
	return []opt.Flag{
		opt.Target("subject-version", "number", "With show: this version (default: the latest)."),
		opt.Target("id", "number", "With show: the schema of this id."),
		{Name: "raw", Help: "With show: print only the schema, as the registry stores it."},
		opt.Target("type", "name", "The language of FILE: avro, json or protobuf (default: from its name or content)."),
		opt.Values("reference", "NAME=SUBJECT[@VERSION]", "What FILE imports or refers to as NAME is in this subject (default: its latest version); repeatable."),
	}
}

// action is a sub-command.
type action struct {
	run   func(c *command, ctx context.Context, words []string) error
	flags []string // those of actionFlags that it takes
}

var actions = map[string]action{
	"list":     {(*command).list, nil},
	"show":     {(*command).show, []string{"subject-version", "id", "raw"}},
	"check":    {(*command).check, []string{"type", "reference"}},
	"register": {(*command).register, []string{"type", "reference"}},
}

// command is one run of `kalda schemas`.
type command struct {
	*cli.Env
	*opt.Options
	registry *client.Client
}

// Run is `kalda schemas`.
func Run(env *cli.Env, args []string) int {
	spec := &opt.Spec{About: about, Flags: append(actionFlags(), cli.JSONFlag(),
		opt.Target(registryclient.Flag, "url", "The registry. Unless the profile names it too, the profile is not used."),
		opt.Value("command-config", "file", "A client file in place of the profile."))}
	var failure error
	code := env.RunOwnTool(spec, args, func(o *opt.Options) error {
		failure = (&command{Env: env, Options: o}).run()
		return explain(failure)
	})
	if errors.Is(failure, errIncompatible) {
		return exitIncompatible
	}
	return code
}

func (c *command) run() error {
	name, words := "list", c.Positional
	if len(words) > 0 {
		name, words = words[0], words[1:]
	}
	chosen, isKnown := actions[name]
	if !isKnown {
		return opt.Errorf("expected list, show, check or register, not %s", printable.Name(name))
	}
	for _, flag := range actionFlags() {
		if c.Has(flag.Name) && !slices.Contains(chosen.flags, flag.Name) {
			return opt.Errorf("%s does not take --%s", name, flag.Name)
		}
	}
	if err := c.connect(name == "register"); err != nil {
		return err
	}
	defer c.registry.Close()
	return chosen.run(c, context.Background(), words)
}

// connect sets c.registry. A profile is left out altogether if the command line names another registry, so
// that none of its logins goes there.
func (c *command) connect(makesChange bool) (err error) {
	target := registryclient.Target{Chosen: c.ValueOr(registryclient.Flag, "")}
	if c.Has(registryclient.Flag) && target.Chosen == "" {
		return opt.Errorf("invalid --%s: it is empty", registryclient.Flag)
	}
	file, usesProfile := c.ValueOr("command-config", ""), !c.Has("command-config")
	if usesProfile {
		if file, err = c.ProfileFile(); err != nil {
			return err
		}
	}
	props, err := kclient.LoadOptionalProps(c.Err, file)
	if err != nil {
		return err
	}
	target.InFile = props[registryclient.URLKey]
	if usesProfile && target.Chosen != "" && !client.Includes(target.InFile, target.Chosen) {
		props, file = kclient.Props{}, ""
	}
	if c.registry, err = registryclient.Open(c.Env, target, props); err != nil {
		return err
	}
	if makesChange && usesProfile && file != "" && c.Getenv(cli.ProfileVariable) == "" {
		fmt.Fprintf(c.Err, "Using the default profile %s (%s).\n", c.SavedProfiles().Default(), c.registry.URLs())
	}
	return nil
}

// explain makes a registry's text safe for a terminal, and says where a missing login comes from.
func explain(err error) error {
	if _, isUsage := errors.AsType[*opt.Error](err); err == nil || isUsage {
		return err
	}
	text := printable.Line(err.Error())
	if refusal, ok := errors.AsType[*client.Error](err); ok && refusal.Status == http.StatusUnauthorized {
		text += " (the login of a profile goes only to its " + registryclient.URLKey + ")"
	}
	return errors.New(text)
}

// levelOf returns "" if the user may not read a subject's compatibility level.
func (c *command) levelOf(ctx context.Context, subject string) (string, error) {
	level, err := c.registry.Compatibility(ctx, subject)
	if refusal, ok := errors.AsType[*client.Error](err); ok && refusal.Status == http.StatusForbidden {
		return "", nil
	}
	return level, err
}

func levelText(level string) string {
	if level == "" {
		return "unknown"
	}
	return printable.Name(level)
}

func nullIfZero[T comparable](value T) any {
	var zero T
	if value == zero {
		return nil
	}
	return value
}
