//go:build long

package web_test

import (
	"errors"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/principal"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/web/actions"
)

const enableAnonymousAdmin = "kalda.console.anonymous.admin.enable=true"

var adminPaths = []string{"/topics/t/partitions", "/topics/t/delete", "/user/rights?name=carol"}

// adminFields fill in every one of those forms.
var adminFields = []string{"total=2", "consent=yes", "confirm=t", "kind=produce", "resource=t"}

func TestAdministrationNeedsActionsAndALogin(t *testing.T) {
	t.Parallel()
	for setting, refusal := range map[string]string{
		enableActions:        `^403 .* need a login. kalda.console.anonymous.admin.enable`,
		enableAnonymousAdmin: `^403 .* Actions are off`,
	} {
		t.Run(setting, func(t *testing.T) {
			c := startCluster(t, clustertest.Config{Combined: 1}, setting)
			c.CreateTopic("t", 1, 1)
			v := visit(t, c.Nodes[0])
			for _, path := range adminPaths {
				v.expect(path, refusal)
				v.blankForm(path).submit(refusal, adminFields...)
			}
			v.expect("/topics/t", "^200 .* Partitions 1 ", "Add partitions", "Delete this topic")
		})
	}
}

func TestAddPartitionsAndDeleteATopic(t *testing.T) {
	c := startCluster(t, clustertest.Config{Combined: 1}, enableActions, enableAnonymousAdmin,
		"kalda.topic.rules.protected.pattern=kept")
	c.CreateTopic("t", 2, 1, "cleanup.policy=compact")
	c.CreateTopic("kept", 1, 1)
	commit(c, "t", map[string]int64{"g": 0})
	v := visit(t, c.Nodes[0])
	for _, path := range adminPaths {
		f := v.blankForm(path)
		f.header.Set("Origin", "http://127.0.0.1:1")
		f.submit("^403 .* another site", adminFields...)
	}
	v.expect("/user/rights?name=carol", "^409 .* enforces no ACLs")

	const partitions, deletion = "/topics/t/partitions", "/topics/t/delete"
	v.expect(partitions, "Keys will move .* is compacted")
	for _, total := range []string{"2", "1", "", "x", "9999999999"} {
		v.form(partitions).submit("^400 .* has 2 partitions, so", "total="+total, "consent=yes")
	}
	v.form(partitions).submit("^409 .* Confirm that keys", "total=3")
	v.form(partitions).submit("Done .* Partitions 3 ", "total=3", "consent=yes")
	expectLogged(c, c.Nodes[0], `action done.* action=add-partitions target=t .*before=2 partitions=3`)

	v.expect(deletion, "cannot be undone .* g Empty")
	c.Produce("kept", 0, "looked at")
	v.expect("/topics/kept/records", "looked at")
	v.expect("/topics/kept/delete", "or users of a console, have just read it")
	for _, typed := range []string{"", "T", "kept"} {
		v.form(deletion).submit("^400 .* Nothing is deleted", "confirm="+typed)
	}
	v.form("/topics/kept/delete").submit("^400 .* POLICY_VIOLATION", "confirm=kept")
	v.expect("/topics/__consumer_offsets/delete", "^403 .* internal topic")
	v.blankForm("/topics/__consumer_offsets/partitions").submit("^403 .* internal topic", "total=99", "consent=yes")

	first, outdated := v.form(deletion), v.form(deletion)
	first.submit("Done The topic t is deleted", "confirm=t")
	v.expect("/topics/t", "^404")
	c.CreateTopic("t", 1, 1)
	first.submit("Done The topic t is deleted") // a reload
	outdated.submit("^409 .* created again", "confirm=t")
	v.expect("/topics/t", "^200 .* Partitions 1 ")
	expectLogged(c, c.Nodes[0], `action done.* action=delete-topic target=t principal=User:ANONYMOUS`)
}

func TestAdministrationIsTheUsers(t *testing.T) {
	t.Parallel()
	for mode, cfg := range map[string]clustertest.Config{
		"KRaft": {Controllers: 1, Brokers: 1}, "ZooKeeper": {ZooKeepers: 1, Brokers: 2},
	} {
		t.Run(mode, func(t *testing.T) {
			c := startWithACLs(t, cfg, enableActions)
			c.CreateTopicOn("t", []int32{2})
			grant(t, c, kadm.NewACLs().Topics("t").Clusters(), "bob", "*", kadm.OpDescribe)
			grant(t, c, kadm.NewACLs().Topics("t").Clusters(), "alice", "127.0.0.1", kadm.OpAll)
			for _, n := range c.Nodes { // Each has the ACLs.
				visit(t, n).as("alice", "a").expect("/topics/t", "Add partitions .* Delete this topic")
			}
			v := visit(t, c.Node(2))
			v.as("bob", "b").expect("/topics/t", "^200", "Add partitions", "Delete this topic")
			v.as("bob", "b").expect("/users", "^200", "Change rights")
			for _, path := range adminPaths {
				f := v.as("alice", "a").form(path)
				f.visitor = f.as("bob", "b")
				f.submit("^403 .* You lack the", adminFields...)
				f.visitor = f.as("alice", "a")
				f.submit("Done")
			}
			revoke(v.as("alice", "a"), "carol", "produce t").submit("Done .* No ACL names this user")
			for _, request := range []string{"CreatePartitions", "DeleteTopics", "CreateAcls", "DeleteAcls"} {
				logs := c.Node(1).Log() + c.Node(2).Log()
				pattern := `(?i)User:alice.*console.*` + request + `|` + request + `.*User:alice.*console`
				if !regexp.MustCompile(pattern).MatchString(logs) {
					t.Errorf("the audit trail lacks alice's %s", request)
				}
			}
		})
	}
}

// revoke opens a user's form, and ticks one row.
func revoke(v visitor, user, right string) *form {
	v.t.Helper()
	path := "/user/rights?name=" + user
	v.expect(path, regexp.QuoteMeta(right))
	_, page := v.fetch(path)
	f := v.form(path)
	f.fields.Set("revoke", firstMatch(v.t, `for="revoke-(\w+)">`+regexp.QuoteMeta(right)+`<`, page))
	return f
}

func TestChangeRights(t *testing.T) {
	c := startWithACLs(t, clustertest.Config{Controllers: 1, Brokers: 1}, enableActions)
	c.CreateTopic("orders-eu", 1, 1)
	admin, alice := visit(t, c.Node(2)).as("node", "n"), visit(t, c.Node(2)).as("alice", "a")
	const path = "/user/rights?name=alice"
	alice.expect("/topics/orders-eu", "^403")
	admin.form(path).submit(`Added 1 ACL .* consume orders-\* read topic orders-\*`, "kind=consume", "resource=orders-*")
	alice.expect("/topics/orders-eu", "^200")
	admin.form(path).submit("^400 .* Nothing is changed", "kind=consume", "resource=orders-*")
	admin.form(path).submit("^400 .* neither a name nor a prefix", "kind=consume", "resource=a*b")
	admin.form(path).submit("^400 .* kind of right", "kind=all", "resource=t")
	admin.expect("/user/rights?name=User:alice", "^400 .* without the prefix")
	admin.form(path+"+").submit(`^409 .* is not the user "alice"`, "kind=consume", "resource=t")
	admin.expect("/user/rights", "^400 .* must have 1 to")

	everything := admin.form(path)
	page := everything.submit("^409 .* covers every name", "kind=consume", "resource=*")
	consent := "consent=" + firstMatch(t, `name="consent" value="([^"]*)"`, page)
	everything.submit("^409 .* covers every name", "kind=manage", consent)
	everything.submit("Added 1 ACL", "kind=consume", consent)

	first, outdated := revoke(admin, "alice", "consume orders-*"), revoke(admin, "alice", "consume orders-*")
	first.submit(`removed 1 ACL. The user may still read topic orders-\*, because of the ACL "read topic \*"`)
	outdated.submit("^409 .* have changed since", "kind=group", "resource=g")
	revoke(admin, "alice", "consume *").submit(`Added 1 ACL and removed 1 ACL.* group g `, "kind=group", "resource=g")
	alice.expect("/topics/orders-eu", "^403")
	expectLogged(c, c.Node(2), `action done.* action=change-rights target=alice principal=User:node .*read group g`)
}

// The node itself may do everything here, and so may the user.
func TestAdministrationNeverUsesTheNodesRights(t *testing.T) {
	c := startWithControllerAsBob(t, enableActions)
	c.CreateTopic("t", 1, 1)
	grant(t, c, kadm.NewACLs().Topics("*"), "bob", "*", kadm.OpAll)
	grant(t, c, kadm.NewACLs().Clusters(), "bob", "*", kadm.OpAlter)
	v := visit(t, c.Node(1)).as("node", "n")
	for _, path := range adminPaths {
		v.form(path).submit(`^503 .* cannot make changes in a user's name`, adminFields...)
	}
	v.expect("/topics/t", "^200 .* Partitions 1 ")
}

func TestDeletionSaysThatOtherGroupsMayReadTheTopic(t *testing.T) {
	c := startWithACLs(t, clustertest.Config{Controllers: 1, Brokers: 1}, enableActions)
	c.CreateTopic("t", 1, 1)
	commit(c, "t", map[string]int64{"other-team": 0})
	grant(t, c, kadm.NewACLs().Topics("t"), "alice", "*", kadm.OpDelete)
	v := visit(t, c.Node(2))
	v.as("node", "n").expect("/topics/t/delete", "^200 .* other-team Empty")
	v.as("alice", "a").expect("/topics/t/delete", "^200 .* No groups to show", "other-team")
	if page := v.as("alice", "a").get("/topics/t/delete"); !strings.Contains(page, "Other teams' groups may read") {
		t.Errorf("want a warning that the list of groups may be incomplete, in: %s", page)
	}
}

// The form checks the topic's id against its node's metadata, which may be behind the controller's.
func TestDeletionSparesATopicThatTheNodeHasNotSeenYet(t *testing.T) {
	c := startCluster(t, clustertest.Config{ZooKeepers: 1, Brokers: 1})
	c.CreateTopic("t", 1, 1)
	outdated := c.Node(1).Server().Image()
	_, err := c.Admin().DeleteTopic(t.Context(), "t")
	check(t, err)
	c.AwaitNoZnode("/brokers/topics/t")
	c.CreateTopic("t", 1, 1)
	c.Produce("t", 0, "kept")

	pool := newPool(t, c, func() *meta.Image { return outdated })
	var noACLs *authorizer.Authorizer
	cluster, release := pool.As(noACLs.Session(principal.User("alice"), netip.IPv6Loopback()))
	defer release()
	controller := func() meta.NodeID { return 1 }
	err = actions.DeleteTopic(t.Context(), cluster, controller, outdated.Topic("t"))
	if !errors.As(err, new(kerr.Code)) {
		t.Fatalf("DeleteTopic() = %v; want the broker to refuse the earlier topic's id", err)
	}
	if got := c.Consume("t", 0); !slices.Equal(got, []string{"kept"}) {
		t.Errorf("the new topic holds %q; want its one record", got)
	}
}
