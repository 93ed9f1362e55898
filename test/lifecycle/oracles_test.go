//go:build processes

package lifecycle

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kalda/kalda/test/hosts"
	"github.com/kalda/kalda/test/suite"
)

// TestOracles does real harm to a healthy cluster, and expects each oracle to object.
func TestOracles(t *testing.T) {
	if !hosts.Inside() {
		suite.Must(t, hosts.Rerun(suite.New(t)))
		return
	}
	l := newLife(t)
	l.begin(l.Kalda)
	s := l.cluster
	client := s.newClient("admin")
	defer client.Close()
	admin := kadm.NewClient(client)

	s.Admin(allowConsumer.Naming(alice, visitor).Naming("orders-us", orders))
	s.strangers = append(s.strangers, l.oldNode) // Its authority is still trusted.
	for _, port := range allPorts {
		l.expect("got in at kafka2:"+port, s.checkStrangers)
	}

	denial := kadm.NewACLs().Deny("User:"+shop, "User:"+till, "User:"+alice).DenyHosts("*").
		Topics(orders, payments).ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead, kadm.OpWrite)
	_, err := admin.CreateACLs(l.Ctx, denial)
	suite.Must(t, err)
	var failures error
	for _, a := range l.load.applications {
		l.expect(" "+a.name+": ", func() error {
			failures = errors.Join(failures, l.load.failures.Take())
			return failures
		})
	}
	l.load.stop()
	_, err = admin.DeleteACLs(l.Ctx, denial)
	suite.Must(t, err)

	audit := func() error { return s.audit(l.ledger.snapshot()) }
	l.Await(audit)
	suite.Must(t, admin.CommitAllOffsets(l.Ctx, group, kadm.OffsetsList{{Topic: payments, LeaderEpoch: -1}}.Offsets()))
	l.expect("is back at 0", audit)
	l.load = startLoad(s, l.ledger)
	l.expect("arrived again", l.load.violations.Take)
	l.load.stop()

	s.Admin(setRetention)
	l.expect("is lost from payments-0@0", audit)
	l.expect("does not list", func() error { return checkListed(l.ledger.snapshot().writes, "") })

	suite.Must(t, s.withRegistry("admin", 0, func(registry *sr.Client) error {
		return registry.DeleteSchema(l.Ctx, subject, 1, sr.SoftDelete)
	}))
	l.expect("has lost schema 1", audit)

	suite.Must(t, s.members()[2].Kill())
	killed := time.Now()
	l.expect("KafkaBrokerFenced", func() error { return s.monitor.checkQuiet(killed) })
	l.expect("KaldaNodeDown", func() error { return s.monitor.checkNoneFired() })
	l.expect("the findings of only", func() error { return s.monitor.checkScraped(killed) })
}

func (l *life) expect(objection string, oracle func() error) {
	l.T.Helper()
	l.Await(func() error {
		if got := fmt.Sprint(oracle()); !strings.Contains(got, objection) {
			return fmt.Errorf("want the objection %q, got: %s", objection, got)
		}
		return nil
	})
	l.Logf("ok, an oracle objects: %s", objection)
}
