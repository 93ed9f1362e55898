package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/kalda/kalda/internal/tool/apply"
)

// rolloutPatience is how long the Job waits for the pods. Helm's own timeout usually ends earlier, and the
// Job then goes on by itself.
const rolloutPatience = time.Hour

const applyAdvice = `The Job creates no SCRAM login, because its password would be lost with this pod.
If a user needs one, run "kalda users create NAME" first.
For a user of sasl.secret or with a certificate, write "login: external".
Consent to a marked change goes into the value apply.allow.`

// runApply runs `kalda apply --execute` once all brokers run with the release's values. Helm starts the hook
// at once, unless it has --wait. New topics would then lack brokers, and old pods might still have no ACLs.
//
// It passes no --credentials, so apply refuses before its first change if a user needs a new password.
func (in *invocation) runApply() (exitCode int, _ error) {
	if err := in.options.Require("stateful-set", "files", "run-dir"); err != nil {
		return 1, err
	}
	set, err := in.statefulSet()
	if err != nil {
		return 1, err
	}
	api, err := connectAPI(in.env.Getenv)
	if err != nil {
		return 1, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), rolloutPatience)
	defer cancel()
	check := func(ctx context.Context) error { return set.checkRolledOut(ctx, api) }
	if err := await(ctx, in.env.Out, check); err != nil {
		return 1, fmt.Errorf("the files were not applied: %w", err)
	}
	client := maps.Clone(in.settings)
	maps.Copy(client, clientSettings(in.settings))
	clientFile := in.runFile("client.properties")
	if err := writeProperties(clientFile, client); err != nil {
		return 1, err
	}
	args := []string{in.options.ValueOr("files", ""), "--execute", "--command-config", clientFile}
	for _, name := range []string{"allow", "strimzi-cluster"} {
		if in.options.Has(name) {
			args = append(args, "--"+name, in.options.ValueOr(name, ""))
		}
	}
	env := *in.env
	env.Name = "apply"
	if exitCode = apply.Apply(&env, args); exitCode != 0 {
		fmt.Fprintln(in.env.Err, applyAdvice)
	}
	return exitCode, nil
}

// checkRolledOut returns nil if all pods have the newest definition, and are ready.
func (s statefulSet) checkRolledOut(ctx context.Context, api *apiClient) error {
	live, err := api.get(ctx, s.path())
	if err != nil {
		return err
	}
	return live.checkRolledOut()
}

func (o *object) checkRolledOut() error {
	status, wanted := o.Status, o.Spec.Replicas
	// An operator who replaces the pods by hand may first need this upgrade to end.
	isUpdated := status.UpdatedReplicas == wanted || o.rolloutSet().Manual
	switch {
	case status.ObservedGeneration < o.Metadata.Generation:
		return errors.New("the StatefulSet's status is out of date")
	case !isUpdated || status.Replicas != wanted || status.ReadyReplicas != wanted:
		return fmt.Errorf("of %d brokers, %d are updated and %d are ready",
			wanted, status.UpdatedReplicas, status.ReadyReplicas)
	}
	return nil
}
