package broker

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/authorizer"
)

// change is what a request asks to alter on one resource, and what becomes of it.
type change struct {
	replaces bool // keys that are not named are reset
	kind     kmsg.ConfigResourceType
	name     string
	keys     []keyChange

	done bool // settled here, or answered by the controller
	code kerr.Code
	text *string
}

type keyChange struct {
	name  string
	op    kmsg.IncrementalAlterConfigOp
	value *string
}

func (c *change) refuse(code kerr.Code, text string) {
	if !c.done {
		c.done, c.code, c.text = true, code, &text
	}
}

// outcome is what the client is told. A change that nobody answered for was lost on the way to the
// controller.
func (c *change) outcome() (int16, *string) {
	if !c.done {
		text := "The controller did not answer."
		return int16(kerr.RequestTimedOut), &text
	}
	return int16(c.code), c.text
}

// settle gives the controller's answer to the change it is for.
func settle(changes []change, kind kmsg.ConfigResourceType, name string, code int16, text *string) {
	for i := range changes {
		if c := &changes[i]; c.kind == kind && c.name == name && !c.done {
			c.done, c.code, c.text = true, kerr.Code(code), text
			return
		}
	}
}

// judge settles the changes that need no controller: malformed ones, those of another broker, and levels of
// loggers.
func (b *Broker) judge(client authorizer.Session, changes []change, validateOnly bool) {
	type resource struct {
		kind kmsg.ConfigResourceType
		name string
	}
	count := make(map[resource]int, len(changes))
	for i := range changes {
		count[resource{changes[i].kind, changes[i].name}]++
	}
	for i := range changes {
		c := &changes[i]
		if count[resource{c.kind, c.name}] > 1 {
			c.refuse(kerr.InvalidRequest, "Each resource must appear at most once.")
			continue
		}
		if code, text := c.malformed(); code != kerr.None {
			c.refuse(code, text)
			continue
		}
		// The controller authorizes what it is sent, but these two are examined or applied here.
		if c.kind == kmsg.ConfigResourceTypeBroker || c.kind == kmsg.ConfigResourceTypeBrokerLogger {
			if code := client.CheckCluster(); code != kerr.None {
				c.refuse(code, acl.DenialMessage(code))
				continue
			}
		}
		switch c.kind {
		case kmsg.ConfigResourceTypeBrokerLogger:
			b.describer().alterLoggers(c, validateOnly)
		case kmsg.ConfigResourceTypeBroker:
			b.judgeBroker(c)
		}
	}
}

// malformed checks what needs no knowledge of the keys.
func (c *change) malformed() (kerr.Code, string) {
	names := make(map[string]struct{}, len(c.keys))
	var null []string
	for _, k := range c.keys {
		if _, twice := names[k.name]; twice {
			return kerr.InvalidRequest, "Error due to duplicate config keys"
		}
		names[k.name] = struct{}{}
		if k.value == nil && k.op != kmsg.IncrementalAlterConfigOpDelete {
			null = append(null, k.name)
		}
		if k.op < 0 || k.op > 3 {
			return kerr.InvalidRequest, "Unknown operation type " + strconv.Itoa(int(k.op)) + " of key " + k.name
		}
	}
	if len(null) > 0 {
		return kerr.InvalidRequest, "Null value not supported for : " + strings.Join(null, ", ")
	}
	return kerr.None, ""
}

func (b *Broker) judgeBroker(c *change) {
	if c.name != "" {
		b.judgeThisBroker(c)
	}
	if c.done || b.cfg.Node == nil {
		return
	}
	before := b.dynamic(b.Image())
	after := before
	if c.name == "" {
		after.Default = b.valuesAfter(c)
	} else {
		after.Broker = b.valuesAfter(c)
	}
	if err := b.cfg.Node.CheckDynamic(before, after); err != nil {
		c.refuse(kerr.InvalidRequest, "Invalid dynamic configuration: "+err.Error())
	}
}

// judgeThisBroker checks what cannot be a cluster-wide default: directories, listeners and key stores.
func (b *Broker) judgeThisBroker(c *change) {
	if text := otherNode(b.cfg.NodeID, c.name); text != "" {
		c.refuse(kerr.InvalidRequest, text)
		return
	}
	for _, k := range c.keys {
		if k.name == setting.CordonedLogDirs.Name() && k.op != kmsg.IncrementalAlterConfigOpDelete {
			b.judgeCordoned(c, *k.value)
		}
	}
	if validate := b.cfg.ValidateSecurity; validate != nil && !c.done {
		if err := validate(b.valuesAfter(c)); err != nil {
			c.refuse(kerr.InvalidRequest, "Invalid dynamic configuration: "+err.Error())
		}
	}
}

// valuesAfter returns the dynamic settings of this broker, or the cluster's defaults, after a change.
func (b *Broker) valuesAfter(c *change) map[string]string {
	values := map[string]string{}
	if !c.replaces {
		maps.Copy(values, b.Image().Config(meta.ConfigBroker, c.name))
	}
	for _, k := range c.keys {
		switch k.op {
		case kmsg.IncrementalAlterConfigOpSet:
			values[k.name] = *k.value
		case kmsg.IncrementalAlterConfigOpDelete:
			delete(values, k.name)
		default:
			current, _ := b.cfg.Node.ListDefault(config.ResourceBroker, k.name, config.Dynamic{Broker: values})
			given := schema.ParseList(*k.value)
			list := slices.DeleteFunc(schema.ParseList(current), func(v string) bool {
				return slices.Contains(given, v)
			})
			if k.op == kmsg.IncrementalAlterConfigOpAppend {
				list = append(list, given...)
			}
			values[k.name] = strings.Join(list, ",")
		}
	}
	return values
}

// otherNode says what is wrong with an altered node's id, "" if it is this one's.
func otherNode(self meta.NodeID, name string) string {
	id, err := strconv.ParseInt(name, 10, 32)
	if err != nil {
		return "Node id must be an integer, but it is: " + name
	}
	if meta.NodeID(id) != self {
		return "Unexpected broker id, expected " + strconv.Itoa(int(self)) + ", but received " + name
	}
	return ""
}
