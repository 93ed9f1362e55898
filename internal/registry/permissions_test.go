//go:build long

package registry_test

import (
	"encoding/base64"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/internal/registry"
	"github.com/kalda/kalda/internal/testing/clustertest"
)

// singleRights returns users with one ACL each, who are named after it, such as orders_READ.
func singleRights() map[string]*kadm.ACLBuilder {
	users := map[string]*kadm.ACLBuilder{"nobody": kadm.NewACLs().Groups("orders").Operations(kadm.OpAll)}
	common := []kadm.ACLOperation{
		kadm.OpAll, kadm.OpCreate, kadm.OpAlter, kadm.OpDescribe, kadm.OpDescribeConfigs, kadm.OpAlterConfigs,
	}
	for _, op := range append(common, kadm.OpRead, kadm.OpWrite, kadm.OpDelete) {
		for _, topic := range []string{"orders", "other", "_schemas"} {
			users[topic+"_"+op.String()] = kadm.NewACLs().Topics(topic).Operations(op)
		}
	}
	for _, op := range append(common, kadm.OpClusterAction, kadm.OpIdempotentWrite) {
		users["cluster_"+op.String()] = kadm.NewACLs().Clusters().Operations(op)
	}
	return users
}

func (r rig) as(user string) rig {
	return r.with("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user+":pw")))
}

// runSecured gives the test the super user's rig.
func runSecured(t *testing.T, test func(rig)) {
	run(t, clustertest.Config{Combined: 1, Stopped: true}, func(r rig) {
		logins := []string{"user_admin=pw"}
		for user := range singleRights() {
			logins = append(logins, "user_"+user+"=pw")
		}
		n := r.Node(1)
		n.Properties = []string{
			"listeners=PLAINTEXT://" + n.Addr() + ",USERS://node1:9094,CONTROLLER://" + n.ControllerAddr(),
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"super.users=User:admin;User:ANONYMOUS", "sasl.enabled.mechanisms=PLAIN",
			"kalda.http.plaintext.login.enable=true",
			"listener.name.users.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required " +
				strings.Join(logins, " ") + ";",
		}
		n.Start()
		for user, right := range singleRights() {
			r.grant(user, right)
		}
		test(r.as("admin"))
	})
}

func (r rig) grant(user string, right *kadm.ACLBuilder) {
	right.Allow("User:" + user).AllowHosts("*").ResourcePatternType(kadm.ACLPatternLiteral)
	results, err := r.Admin().CreateACLs(r.t.Context(), right)
	r.must(err)
	r.must(results[0].Err)
	time.Sleep(100 * time.Millisecond)
}

// The users whom a route serves, as regular expressions.
const (
	everybody   = ".*"
	readers     = "orders_(ALL|DESCRIBE|READ|WRITE|DELETE|ALTER)|_schemas_(ALL|READ)"
	writers     = "orders_(ALL|WRITE)"
	deleters    = "orders_(ALL|DELETE)"
	configurers = "orders_(ALL|ALTER_CONFIGS)"
	operators   = "cluster_(ALL|ALTER_CONFIGS)"
)

const (
	schemaBody = `{"schema":"\"int\""}`
	configBody = `{"compatibility":"FULL"}`
	modeBody   = `{"mode":"READWRITE"}`
)

// routeRights has a row for each route. Other users get a refusal or, from a listing, an empty list.
var routeRights = map[string]struct {
	serves, body string
	isListing    bool
}{
	"GET /":                    {serves: everybody},
	"GET /contexts":            {serves: everybody},
	"GET /schemas/types":       {serves: everybody},
	"GET /v1/metadata/id":      {serves: everybody},
	"GET /v1/metadata/version": {serves: everybody},

	"GET /schemas":                  {serves: readers, isListing: true},
	"GET /subjects":                 {serves: readers, isListing: true},
	"GET /schemas/ids/ARG":          {serves: readers},
	"GET /schemas/ids/ARG/schema":   {serves: readers},
	"GET /schemas/ids/ARG/subjects": {serves: readers},
	"GET /schemas/ids/ARG/versions": {serves: readers},
	"GET /schemas/guids/ARG":        {serves: readers},

	"GET /subjects/SUBJECT/metadata":                    {serves: readers},
	"GET /subjects/SUBJECT/versions":                    {serves: readers},
	"GET /subjects/SUBJECT/versions/ARG":                {serves: readers},
	"GET /subjects/SUBJECT/versions/ARG/schema":         {serves: readers},
	"GET /subjects/SUBJECT/versions/ARG/referencedby":   {serves: readers},
	"POST /subjects/SUBJECT":                            {serves: readers, body: schemaBody},
	"POST /compatibility/subjects/SUBJECT/versions":     {serves: readers, body: schemaBody},
	"POST /compatibility/subjects/SUBJECT/versions/ARG": {serves: readers, body: schemaBody},
	"POST /subjects/SUBJECT/versions":                   {serves: writers, body: `{"schema":"\"long\""}`},
	"DELETE /subjects/SUBJECT":                          {serves: deleters},
	"DELETE /subjects/SUBJECT/versions/ARG":             {serves: deleters},

	"GET /config":            {serves: everybody},
	"PUT /config":            {serves: operators, body: configBody},
	"DELETE /config":         {serves: operators},
	"GET /mode":              {serves: everybody},
	"PUT /mode":              {serves: operators, body: modeBody},
	"DELETE /mode":           {serves: operators},
	"GET /config/SUBJECT":    {serves: readers},
	"PUT /config/SUBJECT":    {serves: configurers, body: configBody},
	"DELETE /config/SUBJECT": {serves: configurers},
	"GET /mode/SUBJECT":      {serves: readers},
	"PUT /mode/SUBJECT":      {serves: configurers, body: modeBody},
	"DELETE /mode/SUBJECT":   {serves: configurers},
}

// reset gives orders-value one version and settings, and returns a request for a route that addresses them.
func (r rig) reset(route string) string {
	r.call(1, "DELETE /subjects/orders-value")
	r.call(1, "DELETE /subjects/orders-value?permanent=true")
	added := r.call(1, "POST /subjects/orders-value/versions "+schemaBody)
	for _, scope := range []string{"", "/orders-value"} {
		r.want(1, "PUT /config"+scope+` {"compatibility":"NONE"}`, "200")
		r.want(1, "PUT /mode"+scope+" "+modeBody, "200")
	}
	ids := regexp.MustCompile(`"id":(\d+),"guid":"(.*?)"`).FindStringSubmatch(added)
	names := strings.NewReplacer("/ids/ARG", "/ids/"+ids[1], "/guids/ARG", "/guids/"+ids[2], "ARG", "1",
		"SUBJECT", "orders-value")
	return names.Replace(route) + " " + routeRights[route].body
}

func (r rig) logEnd() int64 {
	ends, err := r.Admin().ListEndOffsets(r.t.Context(), "_schemas")
	r.must(err)
	r.must(ends.Error())
	return ends["_schemas"][0].Offset
}

func TestEveryRouteWithEachSingleRight(t *testing.T) {
	for route := range routeRights {
		if !slices.Contains(registry.RouteNames(), route) {
			t.Errorf("%s is no route", route)
		}
	}
	runSecured(t, func(r rig) {
		for _, route := range registry.RouteNames() {
			row, exists := routeRights[route]
			if !exists {
				r.t.Errorf("%s has no row in routeRights", route)
				continue
			}
			request, success, refusal := r.reset(route), `^200 `, `^403 {"error_code":40301,`
			if row.isListing {
				success, refusal = `^200 .*orders-value`, `^200 \[]$`
			}
			ask := func(user, want string) {
				if got := r.as(user).call(1, request); !regexp.MustCompile(want).MatchString(got) {
					r.t.Errorf("%s as %s: got %s, want %s", request, user, got, want)
				}
			}
			isServed := regexp.MustCompile("^(" + row.serves + ")$").MatchString
			end := r.logEnd()
			r.with("Authorization", "").want(1, request, "401")
			ask("unknown", "^401 ")
			for user := range singleRights() {
				if !isServed(user) {
					ask(user, refusal)
				}
			}
			if r.logEnd() != end {
				r.t.Errorf("a refused %s has written to _schemas", route)
			}
			for user := range singleRights() {
				if isServed(user) {
					ask(user, success)
				}
				if isServed(user) && strings.HasPrefix(route, "DELETE") {
					request = r.reset(route)
				}
			}
		}
	})
}

// message returns the body of a Protobuf schema. An import is a subject and its version, such as "money 1".
func message(name string, imports ...string) string {
	text, references := []string{`syntax = "proto3";`}, []string{}
	for _, imported := range imports {
		subject, version, _ := strings.Cut(imported, " ")
		text = append(text, fmt.Sprintf("import %q;", subject))
		references = append(references, fmt.Sprintf(`{"name":%q,"subject":%[1]q,"version":%s}`, subject, version))
	}
	return fmt.Sprintf(` {"schemaType":"PROTOBUF","schema":%q,"references":[%s]}`,
		strings.Join(text, " ")+" message "+name+" {}", strings.Join(references, ","))
}

func TestRightsFollowReferences(t *testing.T) {
	runSecured(t, func(r rig) {
		money, order := message("Money", "unit 1"), message("Order", "money 1")
		r.want(1, `PUT /config {"compatibility":"NONE"}`, "200")
		r.want(1, "POST /subjects/unit/versions"+message("Unit"), "200")
		r.want(1, "POST /subjects/money/versions"+money, "200")
		r.want(1, "POST /subjects/money/versions"+message("Secret"), "200")
		r.want(1, "POST /subjects/orders-value/versions"+order, "200")
		r.want(1, "POST /subjects/payroll-value/versions"+message("Pay", "money 1"), "200")
		consumer, producer, stranger := r.as("orders_READ"), r.as("orders_WRITE"), r.as("other_WRITE")
		for _, request := range []string{
			"GET /subjects/money/versions/1", "GET /subjects/unit/versions/1/schema", "GET /schemas/ids/1",
			"GET /subjects/unit/versions/latest", "POST /subjects/money" + money, "POST /subjects/orders-value" + order,
		} {
			consumer.want(1, request, "200")
			stranger.want(1, request, "403")
		}
		consumer.want(1, "GET /schemas/ids/4?subject=other", `200 {"subject":"orders-value","version":1,`)
		consumer.want(1, "GET /schemas/ids/2?subject=money", `200 {"guid":`)
		consumer.want(1, "GET /subjects", `200 ["orders-value"]`)
		consumer.want(1, "GET /subjects/money/versions/1/referencedby", "200 [4]")
		consumer.want(1, "POST /subjects/money/versions"+money, "403")
		producer.want(1, "POST /subjects/money/versions"+money, `200 *"id":2,`)
		producer.want(1, "POST /subjects/orders-value/versions"+message("Order2", "money 1"), "200")
		for _, request := range []string{
			"GET /subjects/money/versions/2", "GET /subjects/money/versions/9", "GET /subjects/money/versions/latest",
			"GET /subjects/money/versions", "GET /schemas/ids/3", "GET /schemas/ids/5", "GET /config/money",
			"POST /subjects/money" + message("Secret"), "POST /subjects/money" + message("Absent"),
			"POST /subjects/money/versions" + message("New"), "DELETE /subjects/money/versions/1",
			"POST /compatibility/subjects/money/versions" + money,
		} {
			producer.want(1, request, "403")
		}
		for _, imported := range []string{"money 2", "money 9", "unit -1", "payroll-value 1", ":.x:money 1"} {
			producer.want(1, "POST /subjects/orders-value/versions"+message("Order3", imported), "403")
		}
		r.grant("other_WRITE", kadm.NewACLs().Topics("orders").Operations(kadm.OpRead))
		stranger.want(1, "GET /schemas/ids/2", "200")
		stranger.want(1, "POST /subjects/other-value/versions"+order, "403")

		r.want(1, "DELETE /subjects/orders-value", "200")
		consumer.want(1, "GET /subjects/unit/versions/1", "200") // Old records still need it.
		r.want(1, "DELETE /subjects/orders-value?permanent=true", "200")
		consumer.want(1, "GET /subjects/unit/versions/1", "403")
	})
}
