//go:build processes && unix

package apply

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/test/suite"
)

const everything = "--execute --allow all --credentials keys"

// testTeam lets a user with rights on orders-* alone apply its own topics and those of another team.
func testTeam(s *site) {
	s.apply("topics: {payments: {partitions: 1}}\nusers: {orders: {manage: [orders-*]}}",
		"--execute --credentials keys", 0, "Done: 2 created, 0 changed, 0 deleted")
	team := s.as("keys/orders.properties")
	team.apply("topics: {orders-eu: {partitions: 2, replicas: 3, config: {retention.ms: 7d}}, orders-us: }",
		"--execute", 0, "Done: 2 created")
	team.expect("apply file.yaml --check --strict", 0, "^No differences")

	before := s.facts()
	for _, foreign := range []string{"payments: {partitions: 4}", "payments: {delete: true}", "payments-new: {}"} {
		team.apply("topics:\n  orders-new: {}\n  orders-eu: {partitions: 3}\n  "+foreign, everything, 1,
			`^kalda apply: nothing was changed: file.yaml:4: topic payments\S*: you may not manage it`)
	}
	team.apply("topics: {orders-new: {}}\nusers: {orders: {manage: ['*']}}", everything, 1, "describe on the cluster")
	team.apply("topics: {orders-new: {}, orders-eu: {replicas: 2}}", everything, 1, "alter on the cluster")
	s.expectFacts(before)

	s.expect("users grant orders --create pay*", 0, "Granted")
	before = s.facts()
	team.apply("topics: {orders-new: {}, payments: {partitions: 4}}", "--check", 2, "would be refused.* alter on this")
	team.expect("apply file.yaml "+everything, 1, "nothing was changed.*payments: you need the right alter")
	team.apply("topics: {orders-new: {}, payments: {delete: true}}", everything, 1, "you need the right delete")
	s.expectFacts(before)
	s.expect("users revoke orders --create pay*", 0, "Revoked")

	team.apply("topics: {orders-eu: {partitions: 3, config: {retention.ms: 1d}}, orders-us: {delete: true}}",
		everything, 0, "Done: 0 created, 1 changed, 1 deleted")
	team.expect("export --only topics --strict", 0,
		"^topics:\n  orders-eu:\n    partitions: 3\n    replicas: 3\n    config:\n      retention.ms: 1d\n$")
}

// testRefusals puts one fault into a file whose other entries are right.
func testRefusals(s *site) {
	s.apply("topics: {kept: {partitions: 2, config: {retention.ms: 30d}}}\nusers: {app: {consume: [kept]}}",
		everything, 0, "Done")
	before := s.facts()
	for _, c := range []struct{ entry, options, want string }{
		{"kept: {partitions: 1}", everything, "cannot lower"},
		{"kept: {config: {retention.ms: 1d}}", "--execute", "need --allow data-loss\n"},
		{"kept: {}", "--execute --allow remap", "need --allow data-loss\n"},
		{"kept: {partitions: 3}", "--execute --allow data-loss", "need --allow remap\n"},
		{"kept: {delete: true}", "--execute --allow data-loss,remap,access", "need --allow delete\n"},
		{"kept: {replicas: 4}", everything, "need as many running brokers"},
		{"new: {replicas: 4}", everything, "file.yaml:3: topic new: "},
		{"new:\n    config:\n      retension.ms: 1", everything, `file.yaml:5: .*did you mean retention.ms`},
		{"kept:\n    config:\n      compression.type: zip", everything, `file.yaml:5: .*zip`},
		{"a.b: {}\n  a_b: {}", everything, "collides"},
		{"__transaction_state: {partitions: 99}", everything, "internal"},
		{"new: {}\nusers: {app: {}}", "--execute", "need --allow access\n"},
		{"new: {}\nusers: {other: {}}", "--execute", "needs --credentials"},
		{"new: {}\nusers: {other: {}}", "--execute --credentials file.yaml", "not a directory"},
	} {
		s.apply("topics:\n  first: {}\n  "+c.entry, c.options, 1, "(?s)nothing was changed.*"+c.want)
	}
	s.expectFacts(before)
}

// testPendingFile rebuilds each state in which a killed run can leave a new user.
func testPendingFile(s *site) {
	const file = "users: {late: {login: scram-sha-512, produce: [late]}}"
	final := filepath.Join(s.Work, "keys", "late.properties")
	s.apply(file, everything, 0, "Wrote 1 client file")
	info, err := os.Stat(final)
	suite.Must(s.t, err)
	if info.Mode().Perm() != 0o600 {
		s.t.Errorf("the client file has the mode %v; want 0600", info.Mode())
	}
	first := s.read(final)
	for _, isStored := range []bool{true, false} {
		suite.Must(s.t, os.Rename(final, final+".pending"))
		if !isStored {
			s.expect("users delete late", 0, "")
		}
		s.apply(file, everything, 0, "Wrote 1 client file")
		if s.read(final) != first {
			s.t.Errorf("with the login stored = %t, the client file has changed; want the pending one", isStored)
		}
		s.as(final).expect("topics --list", 0, "")
	}
	s.expect("users rotate late", 0, "")
	suite.Must(s.t, os.Rename(final, final+".pending"))
	s.apply(file, everything, 1, "another password")
	s.expect("users delete late", 0, "")
	suite.Must(s.t, os.Rename(final+".pending", final))
	s.apply(file, everything, 1, "late.properties exists")
}

func (s *site) read(path string) string {
	s.t.Helper()
	data, err := os.ReadFile(path)
	suite.Must(s.t, err)
	return string(data)
}

// testRunningMove plans while a throttle holds up the new replicas.
func testRunningMove(s *site) {
	const (
		rate     = "follower.replication.throttled.rate"
		replicas = "follower.replication.throttled.replicas"
	)
	s.apply("topics: {slow: {partitions: 1, replicas: 1, config: {min.insync.replicas: 1}}}", everything, 0, "Done")
	s.expect("producer-perf-test --topic slow --num-records 3000 --record-size 10000 --throughput -1", 0, "")
	s.expect("configs --alter --topic slow --add-config "+replicas+"=*", 0, "")
	setRate := func(change string) {
		for id := 1; id <= 3; id++ {
			s.expect(fmt.Sprintf("configs --alter --broker %d %s", id, change), 0, "")
		}
	}
	setRate("--add-config " + rate + "=1000")
	s.apply("topics: {slow: {replicas: 3, config: {min.insync.replicas: 1}}}", "--execute", 0, "Reassigned 1 partition")
	s.expect("apply file.yaml --check", 0, "^No differences")
	s.expect("export --prefix slow", 0, "replicas: 3\n    config:\n      min.insync.replicas: 1\n$")
	s.expect("configs --describe --topic slow", 0, replicas+`=\*`)
	s.apply("topics: {slow: {replicas: 2}}", everything, 1, "being reassigned")
	setRate("--delete-config " + rate)
	s.expect("configs --alter --topic slow --delete-config "+replicas, 0, "")
	s.facts()
	s.apply("topics: {slow: {replicas: 2, config: {min.insync.replicas: 1}}}", everything, 0, "Reassigned")
	s.expect("get-offsets --topic slow", 0, "slow:0:3000")

	setRate("--add-config " + rate + "=1000")
	s.expect("configs --alter --topic slow --add-config "+replicas+"=*", 0, "")
	s.replaceFollower("slow")
	s.apply("topics: {slow: {partitions: 2, config: {min.insync.replicas: 1}}}", everything, 1,
		"nothing was changed.*would get too many replicas")
	s.apply("topics: {slow: {delete: true}}", everything, 0, "1 deleted")
	setRate("--delete-config " + rate)
}

// replaceFollower starts to move the second of the two replicas of partition 0 to the third broker.
func (s *site) replaceFollower(topic string) {
	s.t.Helper()
	const sumOfIDs = 1 + 2 + 3
	topics, err := s.admin.ListTopics(s.Ctx, topic)
	suite.Must(s.t, err)
	old := topics[topic].Partitions[0].Replicas
	var move kadm.AlterPartitionAssignmentsReq
	move.Assign(topic, 0, []int32{old[0], sumOfIDs - old[0] - old[1]})
	results, err := s.admin.AlterPartitionAssignments(s.Ctx, move)
	suite.Must(s.t, err)
	suite.Must(s.t, results.Error())
}

// testMutationQuota creates more partitions than the quota allows at once.
func testMutationQuota(s *site) {
	s.apply("users: {busy: {manage: [busy-*], quota: {controller_mutation_rate: 2}}}", everything, 0, "Done")
	var file strings.Builder
	file.WriteString("topics:\n")
	for i := range 10 {
		fmt.Fprintf(&file, "  busy-%d: {partitions: 3, replicas: 1}\n", i)
	}
	s.as("keys/busy.properties").apply(file.String(), "--execute", 0, "Done: 10 created")
	s.apply(strings.ReplaceAll(file.String(), "replicas: 1", "delete: true"), everything, 0, "10 deleted")
}
