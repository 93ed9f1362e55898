package dynconfig

import (
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/meta"
)

// changesPeerConnectionLimit reports whether c changes nothing but max.connections of another live broker, or
// of its listeners. Apache Kafka takes a broker's settings only from that broker, which a client cannot reach
// once it is full. Any broker can validate these keys, because they depend on no other setting.
func (s *Settings) changesPeerConnectionLimit(c *Change) bool {
	id, err := strconv.ParseInt(c.Name, 10, 32)
	if err != nil || meta.NodeID(id) == s.NodeID || !s.Image().Broker(meta.NodeID(id)).Active() {
		return false
	}
	isOtherKey := func(k KeyChange) bool { return !strings.HasSuffix(k.Name, setting.MaxConnections.Name()) }
	return !c.ReplacesAll && len(c.Keys) > 0 && !slices.ContainsFunc(c.Keys, isOtherKey)
}

// checkAsOwnChange validates a change for another broker as if it were for this one.
func (s *Settings) checkAsOwnChange(c *Change) {
	own := *c
	own.Name = strconv.Itoa(int(s.NodeID))
	s.checkBrokerChange(&own)
	if own.Decided {
		c.Reject(own.code, *own.message)
	}
}
