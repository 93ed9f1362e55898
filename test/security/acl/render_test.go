//go:build long || processes

package acl

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/format/kerr"
)

// ignored are the fields that depend on the run, the cluster's layout or the implementation, and not on who asks.
var ignored = strings.Fields(`Version UnknownTags ThrottleMillis Port NodeID ControllerID LeaderID Leader
	Replicas ISR Brokers ClusterID ClientHost Dir Size TotalBytes UsableBytes Nodes CurrentVoters Observers
	LeaderEpoch HighWatermark CurrentLeader MemberEpoch Epoch GroupEpoch AssignmentEpoch State GroupState
	ApiKeys Documentation`)

// presence are the fields of which only the presence is compared.
var presence = strings.Fields(`RecordBatches Records HMAC TokenID ProducerID SessionID MemberID Host Configs
	IssueTimestamp ExpiryTimestamp MaxTimestamp StartTimestamp LastTimestamp Members ResponseData`)

// render prints a response without its empty fields. Lists are sorted, because Apache's order is often that of a
// hash table.
func (c *client) render(v reflect.Value) string {
	var parts []string
	switch v = reflect.Indirect(v); {
	case !v.IsValid(), v.IsZero() && v.Kind() != reflect.Struct, v.CanInt() && v.Int() < 0:
		return ""
	case v.Kind() == reflect.Array:
		for name, id := range c.values {
			if id == asJSON(v.Interface()) {
				return name
			}
		}
		return "*"
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			parts = append(parts, "{"+c.render(v.Index(i))+"}")
		}
		slices.Sort(parts)
		return strings.Join(parts, "")
	case v.Kind() == reflect.Struct:
		for field, value := range v.Fields() {
			if text := c.renderField(field.Name, value); text != "" {
				parts = append(parts, text)
			}
		}
		return strings.Join(parts, " ")
	}
	return fmt.Sprint(v.Interface())
}

func (c *client) renderField(name string, v reflect.Value) string {
	switch {
	case slices.Contains(ignored, name), strings.HasSuffix(name, "ErrorMessage"):
		return ""
	case strings.HasSuffix(name, "ErrorCode") && v.Int() != 0:
		return strings.TrimSuffix(name, "ErrorCode") + "!" + kerr.Code(v.Int()).String()
	case strings.HasSuffix(name, "AuthorizedOperations") && v.Int() >= 0:
		return fmt.Sprintf("%s=%b", name, v.Int())
	}
	switch text := c.render(v); {
	case text == "":
		return ""
	case slices.Contains(presence, name):
		return name
	default:
		return name + "=" + text
	}
}
