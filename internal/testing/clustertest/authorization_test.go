//go:build long

package clustertest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/kalda/kalda/internal/format/kerr"
)

func TestACLCallsWithoutAnAuthorizer(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 1}, func(t *testing.T, c *Cluster) {
		create := &kmsg.CreateACLsRequest{Creations: make([]kmsg.CreateACLsRequestCreation, 2)}
		remove := &kmsg.DeleteACLsRequest{Filters: make([]kmsg.DeleteACLsRequestFilter, 2)}
		for _, n := range c.Nodes {
			ask := func(req kmsg.Request) kmsg.Response {
				resp, err := n.Request(t.Context(), req)
				if err != nil {
					t.Fatal(err)
				}
				return resp
			}
			for api, code := range map[string]int16{
				"DescribeAcls": ask(kmsg.NewPtrDescribeACLsRequest()).(*kmsg.DescribeACLsResponse).ErrorCode,
				"CreateAcls":   ask(create).(*kmsg.CreateACLsResponse).Results[1].ErrorCode,
				"DeleteAcls":   ask(remove).(*kmsg.DeleteACLsResponse).Results[1].ErrorCode,
			} {
				if kerr.Code(code) != kerr.SecurityDisabled {
					t.Errorf("%s on node %d: %v", api, n.ID, kerr.Code(code))
				}
			}
		}
	})
}

// authorize gives clients a SASL listener as well. The nodes and the cluster's helpers stay anonymous super users.
func authorize(c *Cluster, more ...string) {
	class := "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	if len(c.ZooKeepers) > 0 {
		class = "kafka.security.authorizer.AclAuthorizer"
	}
	for _, n := range c.Nodes {
		listeners := "listeners=PLAINTEXT://" + n.Addr() + ",USERS://" + n.Host + ":9094"
		if n.Roles == Combined {
			listeners += ",CONTROLLER://" + n.ControllerAddr()
		}
		n.Properties = append([]string{
			listeners, "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT",
			"authorizer.class.name=" + class, "super.users=User:x; User:ANONYMOUS", "sasl.enabled.mechanisms=PLAIN",
			"listener.name.users.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule " +
				"required user_alice=pw user_bob=pw;",
		}, more...)
	}
}

// as returns a new connection of a user to a node.
func as(c *Cluster, n *Node, user string) kmsg.Requestor {
	login := kgo.SASL(plain.Auth{User: user, Pass: "pw"}.AsMechanism())
	return c.Client(kgo.SeedBrokers(n.Host+":9094"), login).SeedBrokers()[0]
}

func inBothModes(t *testing.T, test func(*testing.T, *Cluster)) {
	t.Run("KRaft", func(t *testing.T) { Run(t, Config{Combined: 1, Brokers: 1, Stopped: true}, test) })
	t.Run("ZooKeeper", func(t *testing.T) { Run(t, Config{ZooKeepers: 1, Brokers: 2, Stopped: true}, test) })
}

// With allow.everyone.if.no.acl.found, a node that served before it had the ACLs would show the topic to bob.
func TestACLsHoldFromTheFirstRequestAfterARestart(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, c *Cluster) {
		authorize(c, "allow.everyone.if.no.acl.found=true")
		c.Start()
		c.CreateTopic("t", 1, 2)
		expect := func(n *Node, user string, want kerr.Code) func(context.Context) error {
			at := as(c, n, user)
			return func(ctx context.Context) error {
				req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}}
				resp, err := req.RequestWith(ctx, at)
				if err == nil && resp.Topics[0].ErrorCode != int16(want) {
					return kerr.Code(resp.Topics[0].ErrorCode)
				}
				return err
			}
		}
		rule := kadm.NewACLs().Topics("t").ResourcePatternType(kadm.ACLPatternPrefixed).
			Allow("User:alice").AllowHosts("*").Operations(kadm.OpRead)
		_, err := c.Admin().CreateACLs(t.Context(), rule)
		c.must(err)
		for _, n := range c.Nodes {
			denied := expect(n, "bob", kerr.TopicAuthorizationFailed)
			c.Eventually(denied)
			n.Stop()
			n.Launch()
			c.Eventually(func(ctx context.Context) error {
				err := denied(ctx)
				if code, answered := errors.AsType[kerr.Code](err); answered {
					t.Errorf("%s answered %v", n.Host, code)
				}
				return err
			})
			c.must(n.AwaitStarted())
			c.Eventually(expect(n, "alice", kerr.None))
		}
		_, err = c.Admin().DeleteACLs(t.Context(), rule)
		c.must(err)
		c.Eventually(expect(c.Node(2), "bob", kerr.None))
	})
}

func TestExpiredTokensAreRemoved(t *testing.T) {
	t.Parallel()
	inBothModes(t, func(t *testing.T, c *Cluster) {
		authorize(c, "delegation.token.secret.key=s3cret", "delegation.token.expiry.check.interval.ms=1000")
		c.Start()
		create := &kmsg.CreateDelegationTokenRequest{MaxLifetimeMillis: 10000}
		_, err := create.RequestWith(t.Context(), as(c, c.Node(2), "alice"))
		c.must(err)
		other := as(c, c.Node(1), "alice")
		for _, want := range []int{1, 0} {
			c.Eventually(func(ctx context.Context) error {
				resp, err := new(kmsg.DescribeDelegationTokenRequest).RequestWith(ctx, other)
				if err == nil && len(resp.TokenDetails) != want {
					return fmt.Errorf("got %+v, want %d tokens", resp, want)
				}
				return err
			})
		}
	})
}

func TestQuotasFollowThePrincipal(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 1, Brokers: 1, Stopped: true}, func(t *testing.T, c *Cluster) {
		authorize(c, "allow.everyone.if.no.acl.found=true")
		c.Start()
		_, err := c.Admin().AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("alice")}},
			Ops:    []kadm.AlterClientQuotaOp{{Key: "controller_mutation_rate", Value: 0.1}, {Key: "producer_byte_rate", Value: 1}},
		}})
		c.must(err)
		c.CreateTopicOn("t", []int32{2})
		for user, limited := range map[string]bool{"alice": true, "bob": false} {
			create := kmsg.NewPtrCreateTopicsRequest()
			create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: user, NumPartitions: 3, ReplicationFactor: 1}}
			for _, req := range []kmsg.Request{create, &kmsg.ProduceRequest{Acks: -1}} {
				resp, err := as(c, c.Node(2), user).Request(t.Context(), req)
				c.must(err)
				if ms, _ := resp.(kmsg.ThrottleResponse).Throttle(); ms > 0 != limited {
					t.Errorf("%T of %s: throttled for %d ms", req, user, ms)
				}
			}
		}
	})
}

func TestClientsCannotPoseAsTheZooKeeperController(t *testing.T) {
	t.Parallel()
	Run(t, Config{ZooKeepers: 1, Brokers: 1, Stopped: true}, func(t *testing.T, c *Cluster) {
		authorize(c)
		c.Start()
		alice := c.Client(kgo.SeedBrokers("node1:9094"), kgo.MaxVersions(nil),
			kgo.SASL(plain.Auth{User: "alice", Pass: "pw"}.AsMechanism())).SeedBrokers()[0]
		for _, key := range []kmsg.Key{
			kmsg.LeaderAndISR, kmsg.StopReplica, kmsg.UpdateMetadata, kmsg.ControlledShutdown, kmsg.AlterPartition,
			kmsg.AllocateProducerIDs, kmsg.ElectLeaders, kmsg.AlterPartitionAssignments, kmsg.ListPartitionReassignments,
			kmsg.UpdateFeatures,
		} {
			resp, err := alice.Request(t.Context(), key.Request())
			if c.must(err); !strings.Contains(fmt.Sprintf("%+v", resp), "ErrorCode:31") {
				t.Errorf("%s = %+v; want error code 31, CLUSTER_AUTHORIZATION_FAILED", key.Name(), resp)
			}
		}
	})
}

// A controller without a quorum cannot know the ACLs.
func TestEarlyStartListeners(t *testing.T) {
	t.Parallel()
	Run(t, Config{Combined: 5, Stopped: true}, func(t *testing.T, c *Cluster) {
		authorize(c, "allow.everyone.if.no.acl.found=true", "super.users=")
		early, late := c.Node(1), c.Node(2)
		late.Properties = append(late.Properties, "early.start.listeners=USERS")
		early.Launch()
		late.Launch()
		time.Sleep(5 * time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		resp, err := c.Request(ctx, early.ControllerAddr(), kmsg.NewPtrDescribeClusterRequest())
		if c.must(err); resp.(*kmsg.DescribeClusterResponse).ErrorCode != int16(kerr.ClusterAuthorizationFailed) {
			t.Errorf("the early listener answered %+v", resp)
		}
		if resp, err := c.Request(ctx, late.ControllerAddr(), kmsg.NewPtrDescribeClusterRequest()); err == nil {
			t.Errorf("the late listener answered %+v", resp)
		}
	})
}

// Everybody is anonymous here. Only the clients' host may use topics, groups and transactional ids.
func TestBrokersNeedOnlyTheDocumentedRights(t *testing.T) {
	t.Parallel()
	Run(t, Config{Controllers: 1, Brokers: 3, Properties: []string{
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"allow.everyone.if.no.acl.found=true",
	}}, func(t *testing.T, c *Cluster) {
		conn, err := c.Net.Host(ClientHost).Dial(t.Context(), c.Node(2).Addr())
		c.must(err)
		defer conn.Close()
		for _, rule := range []*kadm.ACLBuilder{
			kadm.NewACLs().Topics("*").Groups("*").TransactionalIDs("*").Operations(kadm.OpAll).
				AllowHosts(conn.LocalAddr().(*net.TCPAddr).IP.String()),
			kadm.NewACLs().Topics("*").AllowHosts("*").Operations(kadm.OpDescribe),
			kadm.NewACLs().Clusters().AllowHosts("*").
				Operations(kadm.OpClusterAction, kadm.OpCreate, kadm.OpDescribe, kadm.OpAlter),
		} {
			results, err := c.Admin().CreateACLs(t.Context(), rule.Allow("User:*").ResourcePatternType(kadm.ACLPatternLiteral))
			c.must(err)
			c.must(results[0].Err)
		}
		c.CreateTopic("t", 3, 3)
		w := c.StartWorkload("t", 3)
		w.AwaitProgress()
		c.Node(2).Kill()
		c.Node(2).Start()
		w.AwaitProgress()
		w.Verify()

		// A follower that has fallen behind the log's start asks its leader for offsets.
		c.CreateTopicOn("trimmed", []int32{3, 2})
		c.Node(2).Stop()
		c.Produce("trimmed", 0, "a", "b")
		_, err = c.Admin().DeleteRecords(t.Context(), kadm.Offsets{"trimmed": {0: {At: 2}}})
		c.must(err)
		c.Node(2).Start()
		c.AwaitISR("trimmed", 0, 3, 2)
		for _, n := range c.Nodes {
			if strings.Contains(n.Log(), "access denied") {
				t.Errorf("%s denied a request", n.Host)
			}
		}
	})
}
