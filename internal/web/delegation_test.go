//go:build long

package web_test

import (
	"context"
	"errors"
	"net/netip"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/principal"
	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/security/onbehalf"
	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/transport"
)

func grant(t *testing.T, c *clustertest.Cluster, acls *kadm.ACLBuilder, user, host string, op kadm.ACLOperation) {
	acls.Allow("User:" + user).AllowHosts(host).ResourcePatternType(kadm.ACLPatternLiteral).Operations(op)
	_, err := c.Admin().CreateACLs(t.Context(), acls)
	check(t, err)
}

// startWithControllerAsBob starts controller 1, which logs in to broker 2 as bob. Since bob lacks
// CLUSTER_ACTION, the broker ignores the controller's delegations, as Apache's would.
func startWithControllerAsBob(t *testing.T, properties ...string) *clustertest.Cluster {
	c := layOutWithACLs(t, clustertest.Config{Controllers: 1, Brokers: 1}, properties...)
	c.Node(1).Properties = []string{
		"listeners=CONTROLLER://node1:9093,USERS://node1:9094", "controller.listener.names=CONTROLLER,USERS",
		"listener.security.protocol.map=CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT,INTERNAL:SASL_PLAINTEXT",
		"inter.broker.listener.name=INTERNAL", "sasl.mechanism.inter.broker.protocol=PLAIN",
		"listener.name.users" + plainLogin,
		"listener.name.internal" + strings.Replace(plainLogin, "node password=n", "bob password=b", 1),
	}
	c.Start()
	return c
}

func TestActsAsItsUser(t *testing.T) {
	t.Parallel()
	t.Run("KRaft", func(t *testing.T) {
		c := startWithACLs(t, clustertest.Config{Controllers: 1, Brokers: 2})
		checkActsAsItsUser(t, c, c.Node(3), c.Node(2), "DescribeConfigs")
		checkRefusedGroups(t, c, c.Node(3))
	})
	t.Run("ZooKeeper", func(t *testing.T) {
		c := startWithACLs(t, clustertest.Config{ZooKeepers: 1, Brokers: 2})
		checkActsAsItsUser(t, c, c.Node(1), c.Node(2), "DescribeConfigs")
	})
	t.Run("fallback", func(t *testing.T) {
		c := startWithControllerAsBob(t)
		grant(t, c, kadm.NewACLs().Topics("*").Groups("*"), "bob", "*", kadm.OpAll)
		checkActsAsItsUser(t, c, c.Node(1), c.Node(1), "HTTP")
		checkRefusedGroups(t, c, c.Node(1))
	})
}

// checkActsAsItsUser reads a topic of broker 2 in another node's console. judge is the node that authorizes.
func checkActsAsItsUser(t *testing.T, c *clustertest.Cluster, console, judge *clustertest.Node, request string) {
	c.CreateTopicOn("t", []int32{2}, "compression.type=uncompressed", "retention.ms=987654321")
	c.Produce("t", 0, "payload"+strings.Repeat("x", 100<<10))
	grant(t, c, kadm.NewACLs().Topics("t"), "alice", "127.0.0.1", kadm.OpRead)
	grant(t, c, kadm.NewACLs().Topics("t"), "alice", "127.0.0.2", kadm.OpDescribeConfigs)
	alice, operator := visit(t, console).as("alice", "a"), visit(t, console).as("node", "n")
	operator.expect("/topics/t", "987654321")
	denial := regexp.MustCompile("principal=User:alice host=127.0.0.1 operation=DESCRIBE_CONFIGS .* request=" + request)
	c.Eventually(func(context.Context) error {
		alice.expect("/topics/t", "^200", "987654321")
		if !denial.MatchString(judge.Log()) {
			return errors.New("the denial is not logged")
		}
		return nil
	})
	alice.expect("/topics/t/download", "payload")

	_, err := c.Admin().AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("alice")}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 10}},
	}})
	check(t, err)
	for _, view := range recordViews {
		alice.expect("/topics/t/"+view, "your quota is used up", "payload")
		operator.expect("/topics/t/"+view, "payload")
	}
	for range 50 {
		alice.get("/topics/t/records")
	}
	// The connections that were throttled do not stay open on the broker.
	visit(t, c.Node(2)).expect("/metrics", `socket_server_metrics_connection_count [1-4]?\d `)
	alice.expect("/topics", `t in sync 1 1 1 of 1 1 `, "quota")

	_, err = c.Admin().AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("alice")}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Remove: true}},
	}})
	check(t, err)
	alice.expect("/topics/t/records", "payload")
}

func checkRefusedGroups(t *testing.T, c *clustertest.Cluster, console *clustertest.Node) {
	c.CreateTopic("salaries", 1, 1)
	grant(t, c, kadm.NewACLs().Groups("*"), "alice", "*", kadm.OpDescribe)
	member := c.Client(kgo.ClientID("payroll"))
	for group, join := range map[string]kmsg.Request{
		"c": &kmsg.ConsumerGroupHeartbeatRequest{
			Group: "c", MemberID: "m", RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: []string{"salaries"},
			Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		},
		"s": &kmsg.ShareGroupHeartbeatRequest{GroupID: "s", MemberID: "m", SubscribedTopicNames: []string{"salaries"}},
	} {
		page := "/group?name=" + group
		c.Eventually(func(ctx context.Context) error {
			_, err := member.Request(ctx, join)
			text := visit(t, console).as("node", "n").get(page)
			if !regexp.MustCompile(`payroll \S+ m 1`).MatchString(text) {
				return errors.Join(err, errors.New(text))
			}
			return nil
		})
		visit(t, console).as("alice", "a").expect(page, "members are hidden", "payroll", "salaries")
	}
}

func TestDelegationGivesTheSenderNothing(t *testing.T) {
	c := startWithControllerAsBob(t)
	errDeclined := errors.New("declined")
	callAsSuperUser := func(req kmsg.Request) (kmsg.Response, error) {
		client := peer.New(peer.Config{
			Addr: peer.FixedAddr("node2:9094"), Network: bobsNetwork{c.Net.Host("bob")},
			Delegation: &peer.Delegation{
				User:     onbehalf.Client{Principal: principal.User("node"), Host: netip.IPv6Loopback()},
				Fallback: func(kmsg.Request, kmsg.Response, func() error) error { return errDeclined },
			},
		})
		defer client.Close()
		return client.Call(t.Context(), req)
	}
	if _, err := callAsSuperUser(new(kmsg.DescribeLogDirsRequest)); !errors.Is(err, errDeclined) {
		t.Errorf("without CLUSTER_ACTION: %v", err)
	}
	grant(t, c, kadm.NewACLs().Clusters(), "bob", "*", kadm.OpClusterAction)
	c.Eventually(func(context.Context) error {
		resp, err := callAsSuperUser(new(kmsg.DescribeLogDirsRequest))
		if err == nil && kerr.Code(resp.(*kmsg.DescribeLogDirsResponse).ErrorCode) != kerr.ClusterAuthorizationFailed {
			t.Errorf("the sender got the user's permission: %+v", resp)
		}
		return err
	})
	resp, err := callAsSuperUser(&kmsg.CreateTopicsRequest{
		Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: 1, ReplicationFactor: 1}},
	})
	if err != nil || kerr.Code(resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode) != kerr.TopicAuthorizationFailed {
		t.Errorf("the sender created a topic with the user's permission: %+v, %v", resp, err)
	}
	for _, kind := range []kmsg.ConfigResourceType{kmsg.ConfigResourceTypeTopic, kmsg.ConfigResourceTypeBroker} {
		resp, err = callAsSuperUser(&kmsg.IncrementalAlterConfigsRequest{
			Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kind, ResourceName: "2"}},
		})
		check(t, err)
		if code := resp.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode; kerr.Code(code) != kerr.TopicAuthorizationFailed {
			t.Errorf("the sender changed a %v with the user's permission: %+v", kind, resp)
		}
	}
	checkSenderCannotAdminister(t, c, callAsSuperUser)
	if _, err := callAsSuperUser(new(kmsg.AlterUserSCRAMCredentialsRequest)); !peer.IsDisconnect(err) {
		t.Errorf("a request for the controller: %v", err)
	}
}

func checkSenderCannotAdminister(t *testing.T, c *clustertest.Cluster, call func(kmsg.Request) (kmsg.Response, error)) {
	c.CreateTopic("kept", 1, 1)
	topics, err := c.Admin().ListTopics(t.Context(), "kept")
	check(t, err)
	deletion := func(topic kmsg.DeleteTopicsRequestTopic) kmsg.Request {
		return &kmsg.DeleteTopicsRequest{Topics: []kmsg.DeleteTopicsRequestTopic{topic}}
	}
	for _, req := range []kmsg.Request{
		deletion(kmsg.DeleteTopicsRequestTopic{Topic: new("kept")}),
		deletion(kmsg.DeleteTopicsRequestTopic{TopicID: topics["kept"].ID}),
		&kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "kept", Count: 2}}},
		&kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "kept", Principal: "User:bob", Host: "*",
			ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Operation:           kmsg.ACLOperationAll, PermissionType: kmsg.ACLPermissionTypeAllow,
		}}},
		&kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
			ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
			Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
		}}},
	} {
		resp, err := call(req)
		check(t, err)
		var got int16
		want := kerr.TopicAuthorizationFailed
		switch resp := resp.(type) {
		case *kmsg.DeleteTopicsResponse:
			got = resp.Topics[0].ErrorCode
		case *kmsg.CreatePartitionsResponse:
			got = resp.Topics[0].ErrorCode
		case *kmsg.CreateACLsResponse:
			got, want = resp.Results[0].ErrorCode, kerr.ClusterAuthorizationFailed
		case *kmsg.DeleteACLsResponse:
			got, want = resp.Results[0].ErrorCode, kerr.ClusterAuthorizationFailed
		}
		if kerr.Code(got) != want {
			t.Errorf("%T for a super user got %v; want %v", req, kerr.Code(got), want)
		}
	}
}

// bobsNetwork is a peer.SecureNetwork.
type bobsNetwork struct{ transport.Network }

func (bobsNetwork) Mechanism() sasl.Mechanism {
	return plain.Auth{User: "bob", Pass: "b"}.AsMechanism()
}

func (bobsNetwork) Rejected(string, error) {}
