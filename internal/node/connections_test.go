package node

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// answers says whether a new connection is served.
func (r *rig) answers() bool {
	c, err := dialRPC(r.t.Context(), r.n.Addr("PLAINTEXT").String(), "another")
	if err != nil {
		return false
	}
	defer c.fail(errors.New("done"))
	return (<-sent(c, kmsg.NewPtrApiVersionsRequest())).err == nil
}

// The limits of connections, and all else that acts at run time, act without a word that they don't.
func TestDynamicKeysAct(t *testing.T) {
	r := mustBoot(t, vfs.NewMem())
	if !r.answers() {
		t.Fatal("a second connection isn't served")
	}
	for _, c := range []struct {
		value string
		want  bool
	}{{"1", false}, {"", true}} {
		if err := r.configure(kmsg.ConfigResourceTypeBroker, "", "max.connections.per.ip", c.value); err != nil {
			t.Fatal(err)
		}
		for end := time.Now().Add(10 * time.Second); r.answers() != c.want; {
			if time.Now().After(end) {
				t.Fatalf("%q: served: %v\n%s", c.value, !c.want, r.log)
			}
		}
	}
	for key, value := range map[string]string{
		"transaction.partition.verification.enable": "false", "producer.id.expiration.ms": "7000",
		"group.coordinator.cached.buffer.max.bytes": "600000", "num.recovery.threads.per.data.dir": "3",
		"replica.alter.log.dirs.io.max.bytes.per.second": "1000000",
	} {
		if err := r.configure(kmsg.ConfigResourceTypeBroker, "", key, value); err != nil {
			t.Errorf("%s: %v", key, err)
		}
	}
	if r.n.verifyTxns.Load() || strings.Contains(r.log.String(), "no effect") {
		t.Errorf("verifyTxns = %t; want false, and no \"no effect\" in the log:\n%s",
			r.n.verifyTxns.Load(), r.log)
	}
	if err := r.configure(kmsg.ConfigResourceTypeBroker, "", "num.io.threads", "9"); err != nil || !strings.Contains(r.log.String(), "no effect") {
		t.Errorf("%v: in silence\n%s", err, r.log)
	}
}
