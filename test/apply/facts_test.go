//go:build processes && unix

package apply

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/test/suite"
)

// facts describes a cluster without the code under test. Its keys are such as "topic a" or "user b", and each
// holds sorted phrases such as "partitions 3".
type facts map[string][]string

func (f facts) addf(owner, format string, args ...any) {
	f[owner] = append(f[owner], fmt.Sprintf(format, args...))
	slices.Sort(f[owner])
	f[owner] = slices.Compact(f[owner])
}

func (s *site) readFacts() (facts, error) {
	found := facts{}
	return found, errors.Join(s.readTopicFacts(found), s.readUserFacts(found))
}

func (s *site) readTopicFacts(found facts) error {
	req := kmsg.NewPtrMetadataRequest() // kadm would answer from its cache.
	metadata, err := req.RequestWith(s.Ctx, s.client)
	if err != nil {
		return err
	}
	var names []string
	for _, topic := range metadata.Topics {
		if strings.HasPrefix(*topic.Topic, "_") {
			continue
		}
		names = append(names, *topic.Topic)
		owner := "topic " + *topic.Topic
		found.addf(owner, "partitions %d", len(topic.Partitions))
		for _, p := range topic.Partitions {
			found.addf(owner, "replicas %d", len(p.Replicas))
			if len(p.ISR) < len(p.Replicas) {
				return fmt.Errorf("%s has a replica that is not in sync", owner)
			}
		}
	}
	if len(names) == 0 {
		return nil
	}
	topics, err := s.admin.DescribeTopicConfigs(s.Ctx, names...)
	for _, topic := range topics {
		err = errors.Join(err, topic.Err)
		for _, c := range topic.Configs {
			if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
				found.addf("topic "+topic.Name, "%s=%s", c.Key, c.MaybeValue())
			}
		}
	}
	return err
}

func anyACL() *kadm.ACLBuilder {
	return kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Operations(kadm.OpAny).
		Allow().AllowHosts().Deny().DenyHosts()
}

func (s *site) readUserFacts(found facts) error {
	results, errACLs := s.admin.DescribeACLs(s.Ctx, anyACL())
	for _, result := range results {
		for _, a := range result.Described {
			found.addf(strings.Replace(a.Principal, "User:", "user ", 1), "%v %v %v %v %s from %s",
				a.Permission, a.Operation, a.Type, a.Pattern, a.Name, a.Host)
		}
	}
	logins, errLogins := s.admin.DescribeUserSCRAMs(s.Ctx)
	for name, login := range logins {
		for _, credential := range login.CredInfos {
			found.addf("user "+name, "login %v", credential.Mechanism)
		}
	}
	quotas, errQuotas := s.admin.DescribeClientQuotas(s.Ctx, false, nil)
	for _, quota := range quotas {
		var parts []string
		for _, part := range quota.Entity {
			parts = append(parts, part.Type+" "+*part.Name)
		}
		slices.Sort(parts)
		for _, value := range quota.Values {
			found.addf(strings.Join(parts, ", "), "%s=%.1f", value.Key, value.Value)
		}
	}
	return errors.Join(errACLs, errLogins, errQuotas)
}

// facts waits until all replicas are in sync.
func (s *site) facts() (found facts) {
	s.t.Helper()
	suite.Eventually(s.t, func() (err error) {
		found, err = s.readFacts()
		return err
	})
	return found
}

// expectFacts waits for the facts, because replicas are added in the background.
func (s *site) expectFacts(wanted facts) {
	s.t.Helper()
	suite.Eventually(s.t, func() error {
		found, err := s.readFacts()
		if diff := cmp.Diff(wanted, found); err == nil && diff != "" {
			return fmt.Errorf("the cluster differs (-want +got):\n%s", diff)
		}
		return err
	})
}

// reset removes the topics and users that were not there at the time of the kept facts.
func (s *site) reset(kept facts) {
	s.t.Helper()
	left := s.facts()
	for _, owner := range slices.Sorted(maps.Keys(left)) {
		kind, name, _ := strings.Cut(owner, " ")
		switch {
		case kept[owner] != nil:
			continue
		case kind == "topic":
			_, err := s.admin.DeleteTopic(s.Ctx, name)
			suite.Must(s.t, err)
		case kind == "user":
			s.removeUser(name)
		default:
			continue
		}
		delete(left, owner)
	}
	s.expectFacts(left)
}

func (s *site) removeUser(name string) {
	_, err := s.admin.DeleteACLs(s.Ctx, anyACL().Allow("User:"+name).Deny("User:"+name))
	suite.Must(s.t, err)
	for _, mechanism := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
		_, err := s.admin.AlterUserSCRAMs(s.Ctx, []kadm.DeleteSCRAM{{User: name, Mechanism: mechanism}}, nil)
		suite.Must(s.t, err)
	}
	entry := kadm.AlterClientQuotaEntry{Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &name}}}
	for _, key := range []string{"producer_byte_rate", "request_percentage", "controller_mutation_rate"} {
		entry.Ops = append(entry.Ops, kadm.AlterClientQuotaOp{Key: key, Remove: true})
	}
	_, err = s.admin.AlterClientQuotas(s.Ctx, []kadm.AlterClientQuotaEntry{entry})
	suite.Must(s.t, err)
}
