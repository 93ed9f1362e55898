package dynconfig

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
	"github.com/kalda/kalda/internal/kafka/logdirs"
)

// Change is one resource of an AlterConfigs or IncrementalAlterConfigs request, together with its result.
type Change struct {
	ReplacesAll bool // AlterConfigs: the keys that are not named are reset
	Kind        kmsg.ConfigResourceType
	Name        string
	Keys        []KeyChange

	Decided bool // this node has rejected or applied the change, or the controller has replied
	code    kerr.Code
	message *string
}

// KeyChange is an operation on one config key.
type KeyChange struct {
	Name  string
	Op    kmsg.IncrementalAlterConfigOp
	Value *string
}

// Reject fails the change, unless it is already decided.
func (c *Change) Reject(code kerr.Code, text string) {
	if !c.Decided {
		c.Decided, c.code, c.message = true, code, &text
	}
}

// Outcome returns the error code and message for the client. A change that is still undecided was lost on its
// way to the controller.
func (c *Change) Outcome() (int16, *string) {
	if !c.Decided {
		text := "The controller did not answer."
		return int16(kerr.RequestTimedOut), &text
	}
	return int16(c.code), c.message
}

// RecordResult stores the controller's result in the first undecided change of that resource.
func RecordResult(changes []Change, kind kmsg.ConfigResourceType, name string, code int16, text *string) {
	for i := range changes {
		if c := &changes[i]; c.Kind == kind && c.Name == name && !c.Decided {
			c.Decided, c.code, c.message = true, kerr.Code(code), text
			return
		}
	}
}

// DecideLocalChanges decides the changes that need no controller. It rejects changes that are malformed,
// invalid, unauthorized or meant for another broker, and applies changes of log levels. The caller forwards
// the undecided changes to the controller.
func (s *Settings) DecideLocalChanges(client authorizer.Session, changes []Change, validateOnly bool) {
	type resource struct {
		kind kmsg.ConfigResourceType
		name string
	}
	count := make(map[resource]int, len(changes))
	for i := range changes {
		count[resource{changes[i].Kind, changes[i].Name}]++
	}
	for i := range changes {
		c := &changes[i]
		if count[resource{c.Kind, c.Name}] > 1 {
			c.Reject(kerr.InvalidRequest, "Each resource must appear at most once.")
			continue
		}
		if code, text := c.checkSyntax(); code != kerr.None {
			c.Reject(code, text)
			continue
		}
		// The controller authorizes the changes that are forwarded to it. BROKER and BROKER_LOGGER changes are
		// validated or applied on this broker, so they must be authorized here first.
		if c.Kind == kmsg.ConfigResourceTypeBroker || c.Kind == kmsg.ConfigResourceTypeBrokerLogger {
			if code := client.AuthorizeClusterForAPI(); code != kerr.None {
				c.Reject(code, acl.DenialMessage(code))
				continue
			}
		}
		switch c.Kind {
		case kmsg.ConfigResourceTypeBrokerLogger:
			Loggers{s.NodeID, s.Logs}.applyChange(c, validateOnly)
		case kmsg.ConfigResourceTypeBroker:
			s.checkBrokerChange(c)
		}
	}
}

// checkSyntax makes the checks that do not depend on what the keys mean.
func (c *Change) checkSyntax() (kerr.Code, string) {
	names := make(map[string]struct{}, len(c.Keys))
	var nullKeys []string
	for _, k := range c.Keys {
		if _, twice := names[k.Name]; twice {
			return kerr.InvalidRequest, "Error due to duplicate config keys"
		}
		names[k.Name] = struct{}{}
		if k.Value == nil && k.Op != kmsg.IncrementalAlterConfigOpDelete {
			nullKeys = append(nullKeys, k.Name)
		}
		if k.Op < 0 || k.Op > 3 { // The operations are SET, DELETE, APPEND and SUBTRACT.
			return kerr.InvalidRequest, "Unknown operation type " + strconv.Itoa(int(k.Op)) + " of key " + k.Name
		}
	}
	if len(nullKeys) > 0 {
		return kerr.InvalidRequest, "Null value not supported for : " + strings.Join(nullKeys, ", ")
	}
	return kerr.None, ""
}

// checkBrokerChange rejects a change that would leave this broker with invalid dynamic settings. An empty
// name stands for the cluster-wide defaults.
func (s *Settings) checkBrokerChange(c *Change) {
	if s.changesPeerConnectionLimit(c) {
		s.checkAsOwnChange(c)
		return
	}
	if c.Name != "" {
		s.checkPerBrokerChange(c)
	}
	if c.Decided {
		return
	}
	before := s.Dynamic(s.Image())
	after := before
	if c.Name == "" {
		after.Default = s.valuesAfter(c)
	} else {
		after.Broker = s.valuesAfter(c)
	}
	if err := s.Node.CheckDynamic(before, after); err != nil {
		c.Reject(kerr.InvalidRequest, "Invalid dynamic configuration: "+err.Error())
	}
}

// checkPerBrokerChange makes the checks that apply only to a change for one broker: the broker id,
// cordoned.log.dirs, and the settings of listeners and key stores.
func (s *Settings) checkPerBrokerChange(c *Change) {
	if text := nodeIDError(s.NodeID, c.Name); text != "" {
		c.Reject(kerr.InvalidRequest, text)
		return
	}
	for _, k := range c.Keys {
		if k.Name == setting.CordonedLogDirs.Name() && k.Op != kmsg.IncrementalAlterConfigOpDelete {
			s.checkCordonedDirs(c, *k.Value)
		}
	}
	if validate := s.ValidateSecurity; validate != nil && !c.Decided {
		if err := validate(s.valuesAfter(c)); err != nil {
			c.Reject(kerr.InvalidRequest, "Invalid dynamic configuration: "+err.Error())
		}
	}
}

// valuesAfter returns the dynamic settings of this broker, or the cluster's defaults, after a change.
func (s *Settings) valuesAfter(c *Change) map[string]string {
	values := map[string]string{}
	if !c.ReplacesAll {
		maps.Copy(values, s.Image().Config(meta.ConfigBroker, c.Name))
	}
	for _, k := range c.Keys {
		switch k.Op {
		case kmsg.IncrementalAlterConfigOpSet:
			values[k.Name] = *k.Value
		case kmsg.IncrementalAlterConfigOpDelete:
			delete(values, k.Name)
		default: // APPEND or SUBTRACT
			current, _ := s.Node.InheritedListValue(config.ResourceBroker, k.Name, config.Dynamic{Broker: values})
			given := schema.ParseList(*k.Value)
			list := slices.DeleteFunc(schema.ParseList(current), func(v string) bool {
				return slices.Contains(given, v)
			})
			if k.Op == kmsg.IncrementalAlterConfigOpAppend {
				list = append(list, given...)
			}
			values[k.Name] = strings.Join(list, ",")
		}
	}
	return values
}

// nodeIDError returns an error message unless a resource's name is this node's id.
func nodeIDError(self meta.NodeID, name string) string {
	id, err := strconv.ParseInt(name, 10, 32)
	if err != nil {
		return "Node id must be an integer, but it is: " + name
	}
	if meta.NodeID(id) != self {
		return "Unexpected broker id, expected " + strconv.Itoa(int(self)) + ", but received " + name
	}
	return ""
}

// checkCordonedDirs rejects a value of cordoned.log.dirs that names anything but log directories.
func (s *Settings) checkCordonedDirs(c *Change, value string) {
	var missing []string
	list := strings.Split(value, ",")
	for _, path := range list {
		path = strings.TrimSpace(path)
		if path == "*" && len(list) > 1 {
			c.Reject(kerr.InvalidRequest, "requirement failed: When cordoned.log.dirs is set to *, it must not contain other values")
			return
		}
		if _, known := s.LogDirs().Find(logdirs.CordonedPath(path)); !known && path != "*" && path != "" {
			missing = append(missing, path)
		}
	}
	if len(missing) > 0 {
		c.Reject(kerr.InvalidRequest, "requirement failed: All entries in cordoned.log.dirs must be present in log.dirs or log.dir. Missing entries : "+strings.Join(missing, ", "))
	}
}

// IncrementalChange converts a resource of an IncrementalAlterConfigs request.
func IncrementalChange(q *kmsg.IncrementalAlterConfigsRequestResource) Change {
	c := Change{Kind: q.ResourceType, Name: q.ResourceName}
	for _, k := range q.Configs {
		c.Keys = append(c.Keys, KeyChange{Name: k.Name, Op: k.Op, Value: k.Value})
	}
	return c
}
