package apply

import (
	"fmt"

	"github.com/kalda/kalda/internal/core/desired"
	"github.com/kalda/kalda/internal/tool/cli"
)

// step is a part of a run that ends before the next begins.
type step func() error

// execute makes the plan's changes, and stops after the first step in which one fails. Each step leaves a
// cluster from which the next run's plan is the rest of this one.
//
// The client files come first, so that a full disk changes nothing. A user gets its login after its ACLs and
// quotas, and loses it before them. Topics come before ACLs, which may take the caller's rights to them.
func (a *application) execute() error {
	if a.plan.IsEmpty() {
		return nil
	}
	if err := a.credentials.writePendingFiles(newLogins(a.plan)); err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	acls := a.plan.ACLSteps(a.cluster.Caller)
	for _, next := range []step{
		a.topicStep(a.createTopics(forReal), isCreation, "Created %s."),
		a.topicStep(a.alterSettings(forReal), hasNewSettings, "Changed the settings of %s."),
		a.topicStep(a.addPartitions(forReal), hasNewPartitions, "Added partitions to %s."),
		a.changeReplicas,
		a.topicStep(a.deleteTopics(), isDeletion, "Deleted %s."),
		a.removeLogins,
		a.changeQuotas,
		a.aclStep(a.addACLs(), acls.AddDenials, "Added %s."),
		a.aclStep(a.addACLs(), acls.AddGrants, "Added %s."),
		a.aclStep(a.removeACLs(), acls.RemoveGrants, "Removed %s."),
		a.aclStep(a.removeACLs(), acls.RemoveDenials, "Removed %s."),
		a.addLogins,
		a.aclStep(a.addACLs(), acls.AddLast, "Added %s."),
		a.aclStep(a.removeACLs(), acls.RemoveLast, "Removed %s."),
	} {
		if err := next(); err != nil {
			return fmt.Errorf("the run has stopped; remove the cause, and run it again for the remaining changes: %w", err)
		}
	}
	if err := a.awaitBrokers(); err != nil {
		return err
	}
	fmt.Fprintf(a.env.Out, "Done: %d created, %d changed, %d deleted.\n",
		a.plan.Count(desired.Create), a.plan.Count(desired.Change), a.plan.Count(desired.Delete))
	return nil
}

// perform runs an operation. If the cluster refuses items, the error names the entries that they belong to.
func perform[T any](env *cli.Env, op operation[T], items []T, entry func(T) *desired.Outline) error {
	failures, err := op.run(items)
	if err != nil || len(failures) == 0 {
		return err
	}
	var remarks []desired.Remark
	for _, f := range failures {
		remarks = append(remarks, entry(f.item).Remarkf("%v", f.err))
	}
	return summarize(env, remarks)
}

// announce prints that a step has succeeded for n items, unless it had none or has failed. It returns err.
func (a *application) announce(err error, format string, n int, noun string) error {
	if err == nil && n > 0 {
		fmt.Fprintf(a.env.Out, format+"\n", cli.CountOf(n, noun))
	}
	return err
}

func (a *application) topicStep(
	op operation[topicChange], isNeeded func(topicChange) bool, done string,
) step {
	return func() error {
		changes := where(a.plan.Topics, isNeeded)
		err := perform(a.env, op, changes, func(c topicChange) *desired.Outline { return &c.Outline })
		return a.announce(err, done, len(changes), "topic")
	}
}

func (a *application) aclStep(op operation[desired.UserACL], acls []desired.UserACL, done string) step {
	return func() error {
		err := perform(a.env, op, acls, func(acl desired.UserACL) *desired.Outline { return &acl.User.Outline })
		return a.announce(err, done, len(acls), "ACL")
	}
}

func (a *application) changeQuotas() error {
	changes := where(a.plan.Users, hasNewQuotas)
	outline := func(c userChange) *desired.Outline { return &c.Outline }
	err := perform(a.env, a.alterQuotas(forReal), changes, outline)
	return a.announce(err, "Changed the quotas of %s.", len(changes), "user")
}

// changeReplicas starts the reassignments, and does not wait for them. It looks at the topics again, because
// they may have just got partitions.
func (a *application) changeReplicas() error {
	changes := where(a.plan.Topics, hasNewReplicas)
	if len(changes) == 0 {
		return nil
	}
	cluster, err := a.awaitPartitions(changes)
	if err != nil {
		return err
	}
	var moves []move
	placer := desired.NewPlacer(cluster.Brokers)
	for _, c := range changes {
		planned, err := placer.Moves(cluster.Topics[c.Name], int(c.Entry.ReplicationFactor))
		if err != nil {
			return c.Remarkf("%v", err)
		}
		for _, m := range planned {
			moves = append(moves, move{c, m})
		}
	}
	err = perform(a.env, a.reassign(), moves, func(m move) *desired.Outline { return &m.topic.Outline })
	return a.announce(err, "Reassigned %s. New replicas are copied in the background.", len(moves), "partition")
}

func (a *application) removeLogins() error {
	changes := where(a.plan.Users, func(c userChange) bool { return len(c.RemoveLogins) > 0 })
	err := a.changeLogins(changes, func(c userChange) ([]string, string) { return c.RemoveLogins, "" })
	return a.announce(err, "Removed %s.", len(changes), "login")
}

func (a *application) addLogins() error {
	changes := newLogins(a.plan)
	err := a.changeLogins(changes, func(c userChange) ([]string, string) {
		return a.credentials.mechanisms(c), a.credentials.passwords[c.Name]
	})
	if err == nil {
		err = a.credentials.publishFiles(changes)
	}
	return a.announce(err, "Wrote %s.", len(changes), "client file")
}

// changeLogins sends the first mechanism of every user, and then the second.
func (a *application) changeLogins(
	changes []userChange, of func(userChange) (mechanisms []string, password string),
) error {
	for round := 0; ; round++ {
		var logins []login
		for _, c := range changes {
			if mechanisms, password := of(c); round < len(mechanisms) {
				logins = append(logins, login{c, mechanisms[round], password})
			}
		}
		err := perform(a.env, a.alterLogins(), logins, func(l login) *desired.Outline { return &l.user.Outline })
		if err != nil || len(logins) == 0 {
			return err
		}
	}
}
