package jute

import (
	"bytes"
	"testing"
)

func FuzzQuorumAuthPacket(f *testing.F) {
	valid := QuorumAuthPacket{QuorumAuthSuccess, []byte("token")}.Append(nil)
	for _, seed := range [][]byte{valid, valid[1:], valid[:9], valid[:18], AppendInt(valid[:12:12], 1<<30), AppendNull(valid[:12:12])} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		p, err := ReadQuorumAuthPacket(bytes.NewReader(data))
		if len(p.Token) > maxQuorumAuthToken || err == nil && len(p.Token) > 0 && !bytes.HasPrefix(data, p.Append(nil)) {
			t.Errorf("read %+v", p)
		}
	})
}
