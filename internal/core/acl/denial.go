package acl

import "github.com/kalda/kalda/internal/format/kerr"

// Denial returns the error for a client that lacks a permission on a resource of this type.
func (t ResourceType) Denial() kerr.Code {
	switch t {
	case Topic:
		return kerr.TopicAuthorizationFailed
	case Group:
		return kerr.GroupAuthorizationFailed
	case TransactionalID:
		return kerr.TransactionalIDAuthorizationFailed
	case DelegationToken, User:
		return kerr.DelegationTokenAuthorizationFailed
	default:
		return kerr.ClusterAuthorizationFailed
	}
}

// DenialMessage returns the text that goes with a denial on a topic, a group or the cluster, and "" for
// any other code.
func DenialMessage(code kerr.Code) string {
	switch code {
	case kerr.TopicAuthorizationFailed:
		return "Topic authorization failed."
	case kerr.GroupAuthorizationFailed:
		return "Group authorization failed."
	case kerr.ClusterAuthorizationFailed:
		return "Cluster authorization failed."
	default:
		return ""
	}
}
