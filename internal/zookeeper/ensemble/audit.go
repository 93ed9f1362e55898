package ensemble

import (
	"log/slog"
	"strings"

	"github.com/kalda/kalda/internal/core/ztree"
	"github.com/kalda/kalda/internal/format/jute"
)

// auditWrite logs a write of one of this server's clients, with the fields of Apache's audit log.
func (s *Server) auditWrite(o *op, r *ztree.Result) {
	users := make([]string, len(o.req.Auth))
	for i, id := range o.req.Auth {
		users[i] = userOf(id)
	}
	log := s.log.With("session", o.req.Session, "user", strings.Join(users, ","), "ip", o.conn.remote.Addr())
	multi, isMulti := o.req.Body.(*jute.MultiRequest)
	switch {
	case !isMulti:
		auditOperation(log, jute.Op{Type: o.req.Op, Body: o.req.Body}, r.Path, r.Code)
	case r.Code != jute.OK || len(r.Multi) > 0 && r.Multi[0].Type == jute.OpError:
		log.Info("audit", "operation", "multiOperation", "result", "failure")
	default:
		for i := range min(len(r.Multi), len(multi.Ops)) {
			auditOperation(log, multi.Ops[i], r.Multi[i].Path, jute.OK)
		}
	}
}

var createModeNames = map[int32]string{
	jute.FlagPersistent: "persistent", jute.FlagPersistentSequential: "persistent_sequential",
	jute.FlagEphemeral: "ephemeral", jute.FlagEphemeralSequential: "ephemeral_sequential",
	jute.FlagContainer: "container", jute.FlagPersistentTTL: "persistent_with_ttl",
	jute.FlagPersistentSequentialTTL: "persistent_sequential_with_ttl",
}

func auditOperation(log *slog.Logger, op jute.Op, createdPath string, code jute.Code) {
	if withTTL, ok := op.Body.(*jute.CreateTTLRequest); ok {
		op.Body = &withTTL.CreateRequest
	}
	var fields []any
	switch r := op.Body.(type) {
	case *jute.CreateRequest:
		if code != jute.OK {
			createdPath = r.Path
		}
		fields = []any{"operation", "create", "znode", createdPath, "znode_type", createModeNames[r.Flags]}
	case *jute.SetDataRequest:
		fields = []any{"operation", "setData", "znode", r.Path}
	case *jute.SetACLRequest:
		fields = []any{"operation", "setAcl", "znode", r.Path, "acl", describeACL(r.ACL)}
	case *jute.PathVersion:
		fields = []any{"operation", "delete", "znode", r.Path}
	case *jute.ReconfigRequest, *ztree.Reconfig:
		fields = []any{"operation", "reconfig", "znode", "/zookeeper/config"}
	}
	result := "success"
	if code != jute.OK {
		result = "failure"
	}
	if fields != nil && op.Type != jute.OpCheck {
		log.Info("audit", append(fields, "result", result)...)
	}
}

func describeACL(acl []jute.ACL) string {
	entries := make([]string, len(acl))
	perms := []int32{jute.PermCreate, jute.PermDelete, jute.PermRead, jute.PermWrite, jute.PermAdmin}
	for i, entry := range acl {
		entries[i] = entry.ID.Scheme + ":" + userOf(entry.ID) + ":"
		for j, letter := range "cdrwa" {
			if entry.Perms&perms[j] != 0 {
				entries[i] += string(letter)
			}
		}
	}
	return strings.Join(entries, ",")
}

// userOf returns an identity's name without the password hash of the digest scheme.
func userOf(id jute.ID) string {
	if id.Scheme == "digest" {
		id.ID, _, _ = strings.Cut(id.ID, ":")
	}
	return id.ID
}
