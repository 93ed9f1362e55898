package broker

import "github.com/kalda/kalda/internal/kafka/wire"

// Table returns the APIs of a broker listener. An API is listed only in the versions that are fully
// implemented.
func (b *Broker) Table() *wire.Table {
	apis := b.dataAPIs()
	apis = append(apis, b.adminAPIs()...)
	apis = append(apis, b.forwardedAPIs()...)
	apis = append(apis, b.describer().APIs()...)
	apis = append(apis, b.securityAPIs()...)
	apis = append(apis, b.groupAPIs()...)
	apis = append(apis, b.shareGroupAPIs()...)
	apis = append(apis, b.txnAPIs()...)
	apis = append(apis, b.sharePartitionAPIs()...)
	apis = append(apis, b.telemetryAPIs()...)
	apis = append(apis, wire.SASLAPIs()...)
	if b.cfg.ControlPlane != nil {
		apis = b.zooKeeperAPIs(apis)
	}
	return wire.NewTable(apis...).IdentifyNodes(b.isFromNode)
}
