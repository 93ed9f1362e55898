package wire

import "net"

// unsentBytesFor returns the limit on the unsent bytes in a socket whose send buffer the kernel sizes. They
// count towards a container's memory. Bytes in flight are not included, so distant clients lose nothing.
func unsentBytesFor(memoryBudget int64) int {
	const least, most, socketsPerBudget = 64 << 10, 512 << 10, 512
	return int(min(max(memoryBudget/socketsPerBudget, least), most))
}

// EnlargeSendBuffer lets more bytes be in flight than the kernel would choose, if its limits allow that. It
// is for the few connections of distant followers. Only an API's Serve function may call it.
func (c *Conn) EnlargeSendBuffer() {
	const buffersPerBudget = 16
	if c.sendBufferEnlarged || c.srv.cfg.SendBuffer > 0 {
		return
	}
	c.sendBufferEnlarged = true
	if tcp, ok := c.socket.(*net.TCPConn); ok {
		raiseSendBuffer(tcp, int(c.srv.cfg.MemoryBudget/buffersPerBudget))
	}
}
