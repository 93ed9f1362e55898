package broker

import (
	"sort"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// advertisedBroker is a broker's address as a response gives it to clients.
type advertisedBroker struct {
	id     meta.NodeID
	host   string
	port   int32
	rack   *string
	fenced bool
}

// advertisedBrokers returns the brokers that have conn's listener, sorted by id. Fenced ones are included
// only if fenced is set.
func (b *Broker) advertisedBrokers(img *meta.Image, conn *wire.Conn, fenced bool) []advertisedBroker {
	var list []advertisedBroker
	alone := true
	for k := range img.Brokers() {
		alone = alone && k.ID == b.cfg.NodeID
		if k.Fenced && !fenced {
			continue
		}
		if e := endpointOf(k, conn.Listener); e != nil {
			list = append(list, advertisedBroker{k.ID, e.Host, int32(e.Port), strOrNil(k.Rack), k.Fenced})
		}
	}
	sort.Slice(list, func(i, j int) bool { return list[i].id < list[j].id })
	announced := b.cfg.Announced[conn.Listener] || b.settings.Dynamic(img).Broker["advertised.listeners"] != ""
	if len(list) == 1 && alone && !announced {
		// The operator has named no host for this listener, so advertise the address that the client has reached.
		local := conn.Local
		list[0].host, list[0].port = local.Addr().Unmap().WithZone("").String(), int32(local.Port())
	}
	return list
}

// endpointOf returns a broker's endpoint for a listener, or nil.
func endpointOf(k *meta.Broker, listener string) *meta.Endpoint {
	for i := range k.Endpoints {
		if k.Endpoints[i].Name == listener {
			return &k.Endpoints[i]
		}
	}
	return nil
}

// advertisedController returns the controller id for a response. In KRaft mode that is any live broker, since
// each forwards requests to the real controller (KIP-631), and it varies by connection. ZooKeeper mode
// forwards nothing, so there it is the real controller.
func (b *Broker) advertisedController(list []advertisedBroker, r *wire.Request) int32 {
	var live []advertisedBroker
	for _, n := range list {
		if !n.fenced && (b.cfg.ControlPlane == nil || n.id == b.cfg.ControlPlane.ControllerID()) {
			live = append(live, n)
		}
	}
	if len(live) == 0 {
		return -1
	}
	return int32(live[uint64(r.Conn.ID)%uint64(len(live))].id)
}
