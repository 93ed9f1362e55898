package broker

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
)

func setConfig(kind meta.ConfigKind, name, key, value string) record.Metadata {
	return &record.Config{ResourceType: int8(kind), ResourceName: name, Name: key, Value: &value}
}

func describeConfigs(n *adminNode, kind config.Resource, name string,
	keys ...string,
) *kmsg.DescribeConfigsResponseResource {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.IncludeSynonyms, req.IncludeDocumentation = true, true
	q := kmsg.NewDescribeConfigsRequestResource()
	q.ResourceType, q.ResourceName, q.ConfigNames = kmsg.ConfigResourceType(kind), name, keys
	req.Resources = append(req.Resources, q)
	return &adminRequest[*kmsg.DescribeConfigsResponse](n, req).Resources[0]
}

func TestDescribeConfigs(t *testing.T) {
	n := newAdminNode(t, nil)
	n.apply(registerBroker(1, "PLAINTEXT")...)
	n.apply(topicRecords("t", 1, 1, 1)...)
	n.apply(setConfig(meta.ConfigTopic, "t", "retention.ms", "5"), setConfig(meta.ConfigBroker, "",
		"retention.ms", "1"),
		setConfig(meta.ConfigBroker, "", "message.max.bytes", "7"), setConfig(meta.ConfigBroker, "1",
			"message.max.bytes", "8"))
	r := describeConfigs(n, config.ResourceTopic, "t", "retention.ms", "max.message.bytes", "nope")
	if r.ErrorCode != 0 || len(r.Configs) != 2 {
		t.Fatalf("DescribeConfigs of a topic = %+v; want its two known keys", r)
	}
	for _, c := range r.Configs {
		want, source := "5", kmsg.ConfigSource(config.SourceTopic)
		if c.Name == "max.message.bytes" {
			want, source = "8", kmsg.ConfigSource(config.SourceDynamicBroker)
		}
		if *c.Value != want || c.Source != source || c.ReadOnly || c.Documentation == nil ||
			len(c.ConfigSynonyms) == 0 {
			t.Errorf("DescribeConfigs has the entry %+v; want the writable value %s from %v, with documentation and synonyms",
				c, want, source)
		}
	}
	if r = describeConfigs(n, config.ResourceBroker, "1", "node.id"); len(r.Configs) != 1 ||
		*r.Configs[0].Value != "1" ||
		!r.Configs[0].ReadOnly {
		t.Errorf("DescribeConfigs of node.id = %+v; want the read-only value 1", r)
	}
	for _, c := range []struct {
		kind config.Resource
		name string
		want kerr.Code
		text string
	}{
		{config.ResourceTopic, "nope", kerr.UnknownTopicOrPartition, ""},
		{config.ResourceTopic, "", kerr.InvalidTopicException, "Topic name is invalid: the empty string is not " +
			"allowed"},
		{config.ResourceBroker, "x", kerr.InvalidRequest, "Broker id must be an integer, but it is: x"},
		{
			config.ResourceBroker, "2", kerr.InvalidRequest,
			"Unexpected broker id, expected 1 or empty string, but received 2",
		},
		{config.ResourceBrokerLogger, "", kerr.InvalidRequest, "Broker id must not be empty"},
		{config.ResourceGroup, "", kerr.InvalidRequest, "Group name must not be empty"},
		{config.ResourceClientMetrics, "", kerr.InvalidRequest, "Client metrics subscription name must not be " +
			"empty"},
		{99, "x", kerr.InvalidRequest, "Unsupported resource type: 99"},
		{config.ResourceGroup, "g", kerr.None, ""},
	} {
		if r := describeConfigs(n, c.kind, c.name); kerr.Code(r.ErrorCode) != c.want || *r.ErrorMessage != c.text {
			t.Errorf("DescribeConfigs of %v %q = %d, %q; want %d, %q",
				c.kind, c.name, r.ErrorCode, *r.ErrorMessage, c.want, c.text)
		}
	}
}

type alteration struct {
	kind       config.Resource
	name, key  string
	op         kmsg.IncrementalAlterConfigOp
	value      *string
	want       kerr.Code
	text       string
	controller bool // the change is forwarded to the controller
}

func alterConfigs(n *adminNode, list ...alteration) []kmsg.IncrementalAlterConfigsResponseResource {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	for _, a := range list {
		q := kmsg.NewIncrementalAlterConfigsRequestResource()
		q.ResourceType, q.ResourceName = kmsg.ConfigResourceType(a.kind), a.name
		k := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		k.Name, k.Op, k.Value = a.key, a.op, a.value
		q.Configs = append(q.Configs, k)
		req.Resources = append(req.Resources, q)
	}
	return adminRequest[*kmsg.IncrementalAlterConfigsResponse](n, req).Resources
}

func TestIncrementalAlterConfigs(t *testing.T) {
	n := newAdminNode(t, nil)
	n.b.cfg.Logs.Named("log")
	n.controller.answer = func(req kmsg.Request) kmsg.Response {
		resp := req.ResponseKind().(*kmsg.IncrementalAlterConfigsResponse)
		in := req.(*kmsg.IncrementalAlterConfigsRequest).Resources
		for i := range in { // The results come in reverse order.
			q := in[len(in)-1-i]
			row := kmsg.NewIncrementalAlterConfigsResponseResource()
			row.ResourceType, row.ResourceName = q.ResourceType, q.ResourceName
			if q.ResourceName == "refused" {
				row.ErrorCode, row.ErrorMessage = int16(kerr.InvalidConfig), new("no")
			}
			resp.Resources = append(resp.Resources, row)
		}
		return resp
	}
	set, del, app := kmsg.IncrementalAlterConfigOp(0), kmsg.IncrementalAlterConfigOp(1),
		kmsg.IncrementalAlterConfigOp(2)
	cases := []alteration{
		{config.ResourceTopic, "a", "retention.ms", set, new("5"), kerr.None, "", true},
		{config.ResourceTopic, "refused", "retention.ms", set, new("x"), kerr.InvalidConfig, "no", true},
		{
			config.ResourceTopic, "b", "retention.ms", set, nil, kerr.InvalidRequest,
			"Null value not supported for : retention.ms", false,
		},
		{config.ResourceTopic, "c", "retention.ms", del, nil, kerr.None, "", true},
		{config.ResourceBroker, "", "log.retention.ms", set, new("5"), kerr.None, "", true},
		{config.ResourceBroker, "1", "log.retention.ms", set, new("5"), kerr.None, "", true},
		{
			config.ResourceBroker, "2", "log.retention.ms", set, new("5"), kerr.InvalidRequest,
			"Unexpected broker id, expected 1, but received 2", false,
		},
		{
			config.ResourceBroker, "x", "log.retention.ms", set, new("5"), kerr.InvalidRequest,
			"Node id must be an integer, but it is: x", false,
		},
		{config.ResourceBrokerLogger, "1", "log", set, new("DEBUG"), kerr.None, "", false},
		{
			config.ResourceBrokerLogger, "", "log", set, new("DEBUG"), kerr.InvalidRequest,
			"Node id must be an integer, but it is: ", false,
		},
	}
	reached := 0
	for i, got := range alterConfigs(n, cases...) {
		c := cases[i]
		text := ""
		if got.ErrorMessage != nil {
			text = *got.ErrorMessage
		}
		if got.ResourceName != c.name || kerr.Code(got.ErrorCode) != c.want || text != c.text {
			t.Errorf("IncrementalAlterConfigs of %+v = %q, %d, %q; want %q, %d, %q",
				c, got.ResourceName, got.ErrorCode, text, c.name, c.want, c.text)
		}
		if c.controller {
			reached++
		}
	}
	if in := n.controller.requests()[0].(*kmsg.IncrementalAlterConfigsRequest).Resources; len(in) != reached {
		t.Errorf("%d resources reached the controller, not %d", len(in), reached)
	}
	if n.b.cfg.Logs.Levels()["log"] != slog.LevelDebug {
		t.Error("the level did not change")
	}
	const noConnections = "Invalid dynamic configuration: max.connections.per.ip=0: can be set to zero only if " +
		"max.connections.per.ip.overrides property is set."
	for _, c := range []alteration{
		{config.ResourceBroker, "", "max.connections.per.ip", set, new("0"), kerr.InvalidRequest, noConnections, false},
		{config.ResourceBroker, "1", "max.connections.per.ip", set, new("0"), kerr.InvalidRequest, noConnections, false},
		{config.ResourceBrokerLogger, "1", "log", set, new("foo"), kerr.InvalidConfig, "Cannot set the log " +
			"level of log to " +
			"foo as it is not a supported log level. Valid log levels are DEBUG, ERROR, FATAL, INFO, TRACE, " +
			"WARN", false},
		{config.ResourceBrokerLogger, "1", "nope", set, new("INFO"), kerr.InvalidConfig, "Logger nope does not " +
			"exist!", false},
		{
			config.ResourceBrokerLogger, "1", "root", del, nil, kerr.InvalidRequest,
			"Removing the log level of the root logger is not allowed", false,
		},
		{
			config.ResourceBrokerLogger, "1", "root", app, new("INFO"), kerr.InvalidRequest,
			"APPEND operation is not allowed for the BROKER_LOGGER resource", false,
		},
	} {
		if got := alterConfigs(n, c)[0]; kerr.Code(got.ErrorCode) != c.want || *got.ErrorMessage != c.text {
			t.Errorf("IncrementalAlterConfigs of %+v = %d, %q; want %d, %q",
				c, got.ErrorCode, *got.ErrorMessage, c.want, c.text)
		}
	}
	twice := alteration{config.ResourceTopic, "t", "retention.ms", set, new("5"), 0, "", false}
	for _, got := range alterConfigs(n, twice, twice) {
		if kerr.Code(got.ErrorCode) != kerr.InvalidRequest || *got.ErrorMessage != "Each resource must appear "+
			"at most once." {
			t.Errorf("IncrementalAlterConfigs of a repeated resource = %+v; want INVALID_REQUEST with Apache's message",
				got)
		}
	}
}

func TestAlterConfigsIsForwarded(t *testing.T) {
	n := newAdminNode(t, nil)
	n.controller.answer = func(req kmsg.Request) kmsg.Response {
		resp := req.ResponseKind().(*kmsg.AlterConfigsResponse)
		for _, q := range req.(*kmsg.AlterConfigsRequest).Resources {
			row := kmsg.NewAlterConfigsResponseResource()
			row.ResourceType, row.ResourceName = q.ResourceType, q.ResourceName
			resp.Resources = append(resp.Resources, row)
		}
		return resp
	}
	req := kmsg.NewPtrAlterConfigsRequest()
	for _, kind := range []kmsg.ConfigResourceType{2, 8} {
		q := kmsg.NewAlterConfigsRequestResource()
		q.ResourceType, q.ResourceName = kind, "1"
		req.Resources = append(req.Resources, q)
	}
	resp := adminRequest[*kmsg.AlterConfigsResponse](n, req)
	if resp.Resources[0].ErrorCode != 0 || kerr.Code(resp.Resources[1].ErrorCode) != kerr.InvalidRequest {
		t.Errorf("AlterConfigs = %+v; want success for the first resource, and INVALID_REQUEST for the second",
			resp)
	}
}

func TestEffectiveTopicConfigFollowsTheImage(t *testing.T) {
	n := newAdminNode(t, nil)
	n.apply(topicRecords("t", 1, 1, 1)...)
	if c := n.b.settings.TopicConfig(n.b.Image(), "t"); c.MaxMessageBytes != 1048588 {
		t.Error(c.MaxMessageBytes)
	}
	n.apply(setConfig(meta.ConfigBroker, "", "message.max.bytes", "7"))
	n.apply(setConfig(meta.ConfigTopic, "t", "segment.ms", "9"))
	n.apply(setConfig(meta.ConfigBroker, "1", "producer.id.expiration.ms", "11"))
	if n.b.state.Env.ProducerExpiryMs.Load() != 11 {
		t.Error("a dynamic producer.id.expiration.ms was not applied")
	}
	if c := n.b.settings.TopicConfig(n.b.Image(), "t"); c.MaxMessageBytes != 7 || c.SegmentMs != 9 {
		t.Errorf("TopicConfig() = %+v; want MaxMessageBytes 7 and SegmentMs 9", c)
	}
	all := map[meta.ConfigResource]struct{}{{Kind: meta.ConfigBroker}: {}}
	if !n.b.settings.BrokerConfigChanged(&meta.Delta{Configs: all}) ||
		n.b.settings.BrokerConfigChanged(&meta.Delta{Configs: map[meta.ConfigResource]struct{}{{
			Kind: meta.ConfigTopic,
			Name: "1",
		}: {}}}) {
		t.Error("a broker config must count as a change for every topic, and a topic config must not")
	}
}

func TestIneffectiveConfigsAreWarnedAboutOnce(t *testing.T) {
	var b bytes.Buffer
	n := newAdminNode(t, func(c *Config) { c.Log = slog.New(slog.NewTextHandler(&b, nil)) })
	n.apply(setConfig(meta.ConfigBroker, "", "num.io.threads", "9"), setConfig(meta.ConfigBroker, "", "log.retention.ms", "9"),
		setConfig(meta.ConfigBroker, "2", "max.connections", "9"))
	n.apply(setConfig(meta.ConfigBroker, "", "num.io.threads", "10"))
	if s := b.String(); strings.Count(s, "num.io.threads") != 1 || strings.Contains(s, "retention") ||
		strings.Contains(s, "max.connections") {
		t.Error(s)
	}
}
