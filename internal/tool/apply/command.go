// Package apply is `kalda apply` and `kalda export`, which keep topics and users in files. It uses only
// Kafka's protocol, so it also works with Apache's brokers.
//
// A run has these steps. Package manifest reads the files. observe.go asks one broker about the topics and
// users that they name, and core/desired plans the changes. validate.go lets the cluster try them out.
// execute.go makes them, and await.go waits until every broker shows them.
package apply

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/kalda/kalda/internal/core/desired"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/manifest"
	"github.com/kalda/kalda/internal/tool/opt"
)

const about = `Usage: kalda apply PATH... [--check | --execute [--allow KINDS] [--credentials DIR]]

Compares the topics and users in YAML or JSON files and folders with the cluster, and prints what differs.
What no file names is never touched. The path - is standard input.

    topics:
      orders-eu: {partitions: 6, config: {retention.ms: 7d}}
    users:
      shop: {produce: [orders-*], consume: [payments], groups: [shop], quota: {producer_byte_rate: 10MiB}}
`

// exitDiffers is the exit code of --check if there are differences. That of an error is 1.
const exitDiffers = 2

func applySpec() *opt.Spec {
	return &opt.Spec{
		About:   about,
		IsLocal: func(o *opt.Options) bool { return o.Has("schema") },
		Flags: append([]opt.Flag{
			{Name: "execute", Help: "Make the changes."},
			{Name: "check", Help: "Exit with 2 if there are differences."},
			opt.Values("allow", "kinds", "Consent to marked changes: some of delete,data-loss,remap,access, or all."),
			opt.Value("credentials", "folder", "Write each new user's client file into this folder."),
			opt.Target("strimzi-cluster", "[namespace/]name", "Of Strimzi's KafkaTopics and KafkaUsers, read only those for this cluster."),
			{Name: "schema", Help: "Print the JSON Schema of the files, for editors."},
		}, connectionFlags()...),
	}
}

// application is one run of `kalda apply`.
type application struct {
	*session
	state       *desired.State
	credentials *credentials

	cluster *desired.Cluster // as it was before the changes
	plan    *desired.Plan
}

// Apply is `kalda apply`.
func Apply(env *cli.Env, args []string) int {
	differs := false
	code := env.RunOwnTool(applySpec(), args, func(o *opt.Options) (err error) {
		differs, err = apply(env, o)
		differs = differs && o.Has("check")
		return err
	})
	if code == 0 && differs {
		return exitDiffers
	}
	return code
}

func apply(env *cli.Env, o *opt.Options) (differs bool, _ error) {
	if o.Has("schema") {
		_, err := io.WriteString(env.Out, manifest.Schema)
		return false, err
	}
	allowed, err := checkOptions(o)
	if err != nil {
		return false, err
	}
	state, found := manifest.ReadForCluster(o.Positional, env.In, o.ValueOr("strimzi-cluster", ""))
	if err := report(env, found); err != nil {
		return false, err
	}
	s, err := connect(env, o)
	if err != nil {
		return false, err
	}
	defer s.client.Close()
	a := &application{session: s, state: state, credentials: newCredentials(s, o.ValueOr("credentials", ""))}
	if err := a.prepare(); err != nil {
		return false, err
	}
	printPlan(env.Out, a.plan)
	if !o.Has("execute") {
		return !a.plan.IsEmpty(), a.advise(allowed)
	}
	if err := a.checkConsent(allowed); err != nil {
		return false, err
	}
	return false, a.execute()
}

// checkOptions returns the risks that the command line consents to.
func checkOptions(o *opt.Options) (allowed desired.Risks, _ error) {
	switch {
	case len(o.Positional) == 0:
		return 0, opt.Errorf("name at least one file or folder")
	case o.Has("check") && o.Has("execute"):
		return 0, opt.Errorf("--check changes nothing, so it cannot go with --execute")
	case o.ValueOr("strimzi-cluster", ".") == "":
		return 0, opt.Errorf("--strimzi-cluster needs a name")
	case o.ValueOr("credentials", ".") == "":
		return 0, opt.Errorf("--credentials needs the name of a folder")
	}
	for _, list := range o.AllValues("allow") {
		risks, err := desired.ParseRisks(list)
		if err != nil {
			return 0, opt.Errorf("--allow: %v", err)
		}
		allowed |= risks
	}
	return allowed, nil
}

// prepare makes the plan, and adds the cluster's objections to it. If the controller knows of changes that
// the broker has not shown yet, as it may just after another run, prepare begins again.
func (a *application) prepare() error {
	const attempts, pause = 10, 500 * time.Millisecond
	for attempt := 1; ; attempt++ {
		cluster, hidden, err := a.observe(a.state)
		if err != nil {
			return err
		}
		if err := report(a.env, desired.Findings{Errors: hidden}); err != nil {
			return err
		}
		a.credentials.notePendingFiles(a.state, cluster)
		a.cluster, a.plan = cluster, desired.NewPlan(a.state, cluster)
		isOutdated, err := a.validate()
		if err != nil || !isOutdated || attempt == attempts {
			return err
		}
		time.Sleep(pause)
	}
}

// advise ends a run without --execute. A caller who may only look gets its plan, and a warning.
func (a *application) advise(allowed desired.Risks) error {
	found := a.plan.Findings
	for _, denial := range a.plan.Denials {
		found.Warnf(denial.Place, "--execute would be refused: %s", denial.Text)
	}
	if err := report(a.env, found); err != nil || a.plan.IsEmpty() {
		return err
	}
	options := "--execute"
	if risks := a.plan.Risks(); risks&^allowed != 0 {
		options += " --allow " + (risks &^ allowed).String()
	}
	if a.credentials.dir == "" && len(newLogins(a.plan)) > 0 {
		options += " --credentials DIR"
	}
	fmt.Fprintf(a.env.Out, "Nothing was changed. To make these changes, add %s.\n", options)
	return nil
}

// checkConsent returns an error unless every change can be made, and the command line consents to all.
func (a *application) checkConsent(allowed desired.Risks) error {
	found := a.plan.Findings
	found.Errors = append(found.Errors, a.plan.Denials...)
	if len(found.Errors) == 0 {
		found.Errors = a.credentials.check(newLogins(a.plan))
	}
	if err := report(a.env, found); err != nil {
		return err
	}
	if missing := a.plan.Risks() &^ allowed; missing != 0 {
		return errors.New("nothing was changed, because the marked changes need --allow " + missing.String())
	}
	return nil
}
