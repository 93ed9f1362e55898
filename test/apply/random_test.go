//go:build processes && unix

package apply

import (
	"bufio"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kalda/kalda/test/suite"
)

type object = map[string]any

// choice is something that a file may say, with the facts that follow from it.
type choice struct {
	key   string
	value any
	facts []string
}

var settingChoices = []choice{
	{"retention.ms", "7d", []string{"retention.ms=604800000"}},
	{"retention.ms", -1, []string{"retention.ms=-1"}},
	{"retention.bytes", "1.5GiB", []string{"retention.bytes=1610612736"}},
	{"cleanup.policy", []string{"compact", "delete"}, []string{"cleanup.policy=compact,delete"}},
	{"cleanup.policy", " compact", []string{"cleanup.policy=compact"}},
	{"min.cleanable.dirty.ratio", 1, []string{"min.cleanable.dirty.ratio=1.0"}},
	{"min.cleanable.dirty.ratio", "0.00010", []string{"min.cleanable.dirty.ratio=1.0E-4"}},
	{"unclean.leader.election.enable", "FALSE", []string{"unclean.leader.election.enable=false"}},
	{"min.insync.replicas", 1, []string{"min.insync.replicas=1"}},
	{"compression.type", "lz4", []string{"compression.type=lz4"}},
}

var userChoices = []choice{
	{"produce", []string{"t-*", "007"}, []string{
		"ALLOW WRITE TOPIC PREFIXED t- from *", "ALLOW WRITE TOPIC LITERAL 007 from *",
	}},
	{"produce", []string{"*"}, []string{"ALLOW WRITE TOPIC LITERAL * from *"}},
	{"consume", []string{"true"}, []string{"ALLOW READ TOPIC LITERAL true from *"}},
	{"groups", []string{"my: group*"}, []string{"ALLOW READ GROUP PREFIXED my: group from *"}},
	{"transactional-ids", []string{"tx"}, []string{"ALLOW WRITE TRANSACTIONAL_ID LITERAL tx from *"}},
	{"create", []string{"t-*"}, []string{
		"ALLOW CREATE TOPIC PREFIXED t- from *", "ALLOW DESCRIBE TOPIC PREFIXED t- from *",
		"ALLOW DESCRIBE_CONFIGS TOPIC PREFIXED t- from *",
	}},
	{"manage", []string{"t-*"}, []string{
		"ALLOW CREATE TOPIC PREFIXED t- from *", "ALLOW DELETE TOPIC PREFIXED t- from *",
		"ALLOW ALTER TOPIC PREFIXED t- from *", "ALLOW ALTER_CONFIGS TOPIC PREFIXED t- from *",
	}},
	{
		"acls",
		[]object{{
			"resource": "topic", "name": "t-a", "operations": []string{"read"},
			"permission": "deny", "host": "127.0.0.9",
		}},
		[]string{"DENY READ TOPIC LITERAL t-a from 127.0.0.9"},
	},
	{
		"acls",
		[]object{
			{"resource": "cluster", "operations": []string{"IdempotentWrite"}},
			{"resource": "group", "name": "g*", "pattern": "literal", "operations": []string{"all"}},
		},
		[]string{"ALLOW IDEMPOTENT_WRITE CLUSTER LITERAL kafka-cluster from *", "ALLOW ALL GROUP LITERAL g* from *"},
	},
	{"quota", object{"producer_byte_rate": "10MiB"}, []string{"producer_byte_rate=10485760.0"}},
	{"quota", object{"request_percentage": 50.5}, []string{"request_percentage=50.5"}},
}

var (
	topicNames = []string{"t-a", "t-b", "t.c", "007", "true", "1e3", "null"}
	// userLogins holds the mechanisms of each user, which has none if it is external.
	userLogins = map[string][]string{
		"u1": {"SCRAM-SHA-512"}, "no": {"SCRAM-SHA-512"}, "u@x": {"SCRAM-SHA-256", "SCRAM-SHA-512"},
		"CN=app, O=Org": nil, "*": nil,
	}
)

// model makes random files, and knows the facts that the cluster must have after them.
type model struct {
	random *rand.Rand
	facts  facts
}

// pick returns some of the choices, with different keys, and adds their facts.
func (m *model) pick(owner string, choices []choice) object {
	picked := object{}
	for _, i := range m.random.Perm(len(choices))[:m.random.IntN(6)] {
		if c := choices[i]; picked[c.key] == nil {
			picked[c.key] = c.value
			for _, fact := range c.facts {
				m.facts.addf(owner, "%s", fact)
			}
		}
	}
	return picked
}

// keepOnly removes an owner's facts, except those that contain a text.
func (m *model) keepOnly(owner, text string) {
	m.facts[owner] = slices.DeleteFunc(m.facts[owner], func(fact string) bool {
		return !strings.Contains(fact, text)
	})
	if len(m.facts[owner]) == 0 {
		delete(m.facts, owner)
	}
}

func (m *model) topic(name string) object {
	owner, partitions := "topic "+name, 1
	if m.random.IntN(5) == 0 {
		delete(m.facts, owner)
		return object{"delete": true}
	}
	for _, fact := range m.facts[owner] {
		_, _ = fmt.Sscanf(fact, "partitions %d", &partitions) // Other facts leave it as it is.
	}
	partitions += m.random.IntN(2)
	replicas := 1 + m.random.IntN(3)
	m.keepOnly(owner, "throttled")
	m.facts.addf(owner, "partitions %d", partitions)
	m.facts.addf(owner, "replicas %d", replicas)
	return object{"partitions": partitions, "replicas": replicas, "config": m.pick(owner, settingChoices)}
}

func (m *model) user(name string) object {
	owner := "user " + name
	if m.random.IntN(5) == 0 {
		m.keepOnly(owner, "DENY")
		return object{"delete": true}
	}
	delete(m.facts, owner)
	entry := m.pick(owner, userChoices)
	entry["login"] = "external"
	for _, mechanism := range userLogins[name] {
		entry["login"] = userLogins[name]
		m.facts.addf(owner, "login %s", mechanism)
	}
	return entry
}

// file names about half of the topics and users. The others must stay as they are.
func (m *model) file() string {
	topics, users := object{}, object{}
	for _, name := range topicNames {
		if m.random.IntN(2) == 0 {
			topics[name] = m.topic(name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(userLogins)) {
		if m.random.IntN(2) == 0 {
			users[name] = m.user(name)
		}
	}
	text, _ := json.MarshalIndent(object{"topics": topics, "users": users}, "", "\t")
	return string(text)
}

// testRandomFiles applies random files, and kills most runs once or twice before it lets one finish.
func testRandomFiles(s *site) {
	s.t.Log("seed", suite.Seed())
	s.reset(s.founding)
	s.expect("topics --create --topic t-a --partitions 1 --config leader.replication.throttled.replicas=0:9", 0, "")
	s.expect("topics --create --topic t-unnamed --config retention.ms=1000000", 0, "")
	s.expect("acls --add --allow-principal Group:u1 --operation Read --topic t-a", 0, "")
	s.expect("configs --alter --user u1 --client c --add-config producer_byte_rate=99999", 0, "")
	s.awaitFactsOf("topic t-a", "topic t-unnamed", "Group:u1", "client-id c, user u1")

	m := &model{rand.New(rand.NewPCG(uint64(suite.Seed()), 0)), s.facts()}
	timing := rand.New(rand.NewPCG(uint64(suite.Seed()), 1))
	clientFiles, cutShort := map[string]string{}, 0
	rounds := suite.Rounds(40, 8)
	for range rounds {
		s.write("random.json", m.file())
		for range timing.IntN(3) {
			if s.interrupt("apply random.json "+everything, timing) {
				cutShort++
			}
		}
		s.expect("apply random.json "+everything, 0, "")
		s.expect("apply random.json --check --credentials keys", 0, "^No differences")
		s.expectFacts(m.facts)
		s.checkClientFiles(m.facts, clientFiles)
	}
	s.t.Logf("%d rounds; %d runs were killed after their plans and before their ends", rounds, cutShort)
	s.checkExport()
}

func (s *site) awaitFactsOf(owners ...string) {
	suite.Eventually(s.t, func() error {
		found := s.facts()
		if i := slices.IndexFunc(owners, func(owner string) bool { return found[owner] == nil }); i >= 0 {
			return fmt.Errorf("the cluster does not show %s", owners[i])
		}
		return nil
	})
}

// interrupt kills a run a few steps after its plan, and reports whether the run was still going.
func (s *site) interrupt(line string, timing *rand.Rand) bool {
	steps, delay := timing.IntN(6), time.Duration(timing.IntN(5000))*time.Microsecond
	cmd := s.command(line)
	out, err := cmd.StdoutPipe()
	suite.Must(s.t, err, cmd.Start())
	hasPlan := false
	for lines := bufio.NewScanner(out); steps >= 0 && lines.Scan(); {
		hasPlan = hasPlan || strings.HasPrefix(lines.Text(), "Plan:")
		if hasPlan {
			steps--
		}
	}
	time.Sleep(delay)
	_ = cmd.Process.Kill() // It may have ended.
	_ = cmd.Wait()
	return hasPlan && !cmd.ProcessState.Exited()
}

// checkClientFiles checks that each login has a file that works and is as it was in the earlier rounds. It
// removes the files of deleted users, as their owner would.
func (s *site) checkClientFiles(expected facts, earlier map[string]string) {
	for name := range userLogins {
		path := filepath.Join(s.Work, "keys", name+".properties")
		if !slices.Contains(expected["user "+name], "login SCRAM-SHA-512") {
			suite.Must(s.t, os.RemoveAll(path))
			delete(earlier, name)
			continue
		}
		if text := s.read(path); earlier[name] == "" {
			earlier[name] = text
		} else if text != earlier[name] {
			s.t.Errorf("the client file of %s has changed; want the first password", name)
		}
		s.as(path).expect("topics --list", 0, "")
	}
}

// checkExport empties the cluster, and fills it again from its export.
func (s *site) checkExport() {
	before, exported := s.facts(), s.expect("export --strict", 0, "")
	s.apply(exported, "--check", 0, "^No differences")
	s.reset(s.founding)
	s.apply(exported, "--execute --allow access --credentials new-keys", 0, "Done")
	if diff := cmp.Diff(exported, s.expect("export --strict", 0, "")); diff != "" {
		s.t.Errorf("the export of the refilled cluster differs (-want +got):\n%s", diff)
	}
	isThrottle := func(fact string) bool { return strings.Contains(fact, "throttled") }
	if before["topic t-a"] != nil {
		before["topic t-a"] = slices.DeleteFunc(before["topic t-a"], isThrottle)
	}
	s.expectFacts(before)
}
