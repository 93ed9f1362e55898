//go:build processes && unix

package console

import (
	"net/url"
	"regexp"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/test/suite"
)

// inspectWideAndNarrow is inspect on a desktop and on a phone.
func (b *browser) inspectWideAndNarrow(name string) {
	b.t.Helper()
	b.inspect(name)
	b.emulate(360, "light")
	b.inspect(name + "-phone")
	b.emulate(1280, "light")
}

func TestBrowser_Administration(t *testing.T) {
	node := startSharedNode(t)
	admin := newClient(t, node, loginAs("admin"))
	startTeam(t, node, admin, "shop", 1<<20)
	startTeam(t, node, admin, "payroll", 1<<20)
	commit(t, admin, "shop-readers", "payroll-events", 0, 0)
	adm := kadm.NewClient(admin)
	_, err := adm.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{
		{Name: "retention.ms", Value: new("259200000")}, {Name: "segment.bytes", Value: new("268435456")},
	}, "shop-events")
	suite.Must(t, err)
	_, err = adm.AlterUserSCRAMs(t.Context(), nil,
		[]kadm.UpsertSCRAM{{User: "admin", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: password}})
	suite.Must(t, err)

	b := startBrowser(t)
	b.logIn("admin")
	b.open(node.url + "/group?name=shop-readers")
	b.expect("#graphs", `^Lag, records [1-9].* Lag, time .* payroll-events shop-events `)
	manageRights(b, node)
	b.open(node.url + "/group?name=shop-readers")
	b.inspectWideAndNarrow("group-lag")

	b.logIn("shop")
	b.open(node.url + "/group?name=shop-readers")
	b.expect("#graphs", `^Lag, records [1-9]`)
	if b.match("body", "payroll") == nil {
		t.Error("the group's page names the other team's topic")
	}
	b.click("shop-events")
	administerTopic(b, admin)
}

func manageRights(b *browser, node server) {
	b.click("Access")
	b.expect("#users tbody", `^admin SCRAM-SHA-512 everything, as a super user `)
	b.inspectWideAndNarrow("users-super")
	b.submit("name", "shop")
	b.choose("option[value=consume]")
	b.submit("resource", "payments-*")
	b.await("#rights tbody", `^consume payments-\* read topic payments-\* all topic shop\* a plain ACL`)
	b.inspectWideAndNarrow("rights")
	b.choose("input[name=revoke]")
	b.submit("resource", "*")
	b.await("#hazards", `"produce \*" covers every name`)
	if b.match("main", "Added 1 ACL") == nil {
		b.t.Error("the form shows the earlier action's receipt beside its refusal")
	}
	b.inspectWideAndNarrow("rights-warning")
	b.choose("input[name=consent]")
	b.press("#submit")
	b.await("#rights tbody", `^produce \* write topic \* all topic`)
	b.choose("input[name=revoke]")
	b.press("#submit")
	b.await("#rights tbody", `^all topic shop\* `)

	b.open(node.url + "/user/rights?name=" + url.QueryEscape(markup))
	b.choose("option[value=group]")
	b.submit("resource", markup)
	b.await("#name", "^"+regexp.QuoteMeta(markup)+"$")
	b.await("#rights tbody", "^group "+regexp.QuoteMeta(markup)+" ")
	b.inspectWideAndNarrow("rights-markup")
}

func administerTopic(b *browser, admin *kgo.Client) {
	b.expect("#graphs", `^Records in [1-9].* Bytes in [1-9].* Bytes out [1-9]`)
	b.expect("#settings", `^retention.ms 3 days 259200000 this topic segment.bytes 256 MiB 268435456 this topic$`)
	b.expect("#inherited", `^\d+ inherited settings$`)
	b.inspectWideAndNarrow("topic-own-settings")
	b.choose("#inherited summary")
	b.await("#inherited", `flush.ms unlimited 9223372036854775807 default`)
	b.inspectWideAndNarrow("topic-inherited-settings")

	b.click("Add partitions")
	b.await("#remapped-keys", `^Keys will move`)
	b.inspectWideAndNarrow("add-partitions")
	b.choose("input[name=consent]")
	b.submit("total", "3")
	b.await(".tiles", `^Partitions 3 `)

	b.click("Delete this topic")
	b.await("#data-loss", `still writing`)
	b.submit("confirm", "shop")
	b.await("#error", `Nothing is deleted`)
	b.inspectWideAndNarrow("delete-topic")
	b.submit("confirm", "shop-events")
	b.await("#done", `shop-events is deleted`)
	topics, err := kadm.NewClient(admin).ListTopics(b.t.Context())
	suite.Must(b.t, err)
	if !topics.Has("payroll-events") {
		b.t.Errorf("the topics are %v; want the other team's among them", topics.Names())
	}
	b.expect("#topics tbody", `^No topics`)
}
