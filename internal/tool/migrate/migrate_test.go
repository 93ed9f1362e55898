package migrate

import (
	"testing"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/format/znode"
)

// If the brokers did not load a DENY, the resource would be open to everyone that a wider ACL allows.
func TestRefusesRollbackThatWouldLoseAnACL(t *testing.T) {
	for name, refusals := range map[string]int{"team.a": 0, "team/a": 1} {
		deny := &record.AccessControlEntry{
			ID: record.UUID{1}, ResourceType: 3, ResourceName: name, PatternType: znode.Literal,
			Principal: "User:a", Host: "*", Operation: 3, PermissionType: 2,
		}
		image, _, err := meta.Empty().Apply(0, 0, 0, [][]byte{record.AppendMetadata(nil, deny, 0)})
		if err != nil {
			t.Fatal(err)
		}
		var m migration
		if m.checkStorableInZooKeeper(image); len(m.problems) != refusals {
			t.Errorf("an ACL on %s: got the refusals %q, want %d", name, m.problems, refusals)
		}
	}
}

func TestRefusesRollbackThatWouldLoseAQuotaOrCredential(t *testing.T) {
	quota := func(kind, name, key string) record.Metadata {
		return &record.ClientQuota{Entity: []record.QuotaEntity{{Type: kind, Name: &name}}, Name: key, Value: 1}
	}
	credential := func(user string, salt []byte) record.Metadata {
		return &record.UserScramCredential{
			Name: user, Mechanism: 1, Salt: salt, StoredKey: []byte{1}, ServerKey: []byte{1}, Iterations: 4096,
		}
	}
	for name, c := range map[string]struct {
		rec      record.Metadata
		refusals int
	}{
		"client id with a slash": {quota(meta.QuotaClient, "a/b%", "producer_byte_rate"), 0},
		"address":                {quota(meta.QuotaIP, "fe80::1", "connection_creation_rate"), 0},
		"address with a zone":    {quota(meta.QuotaIP, "fe80::1%lo", "connection_creation_rate"), 1},
		"user with a slash":      {credential("a/b%", []byte{1}), 0},
		"empty salt":             {credential("a", nil), 1},
	} {
		image, _, err := meta.Empty().Apply(0, 0, 0, [][]byte{record.AppendMetadata(nil, c.rec, 0)})
		if err != nil {
			t.Fatal(err)
		}
		var m migration
		if m.checkStorableInZooKeeper(image); len(m.problems) != c.refusals {
			t.Errorf("%s: got the refusals %q, want %d", name, m.problems, c.refusals)
		}
	}
}
