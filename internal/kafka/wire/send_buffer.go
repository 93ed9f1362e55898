package wire

import "net"

// unsentBytesFor returns the limit on the unsent bytes in a socket whose send buffer the kernel sizes. They
// count towards a container's memory. Bytes in flight are not included, so distant clients lose nothing.
func unsentBytesFor(memoryBudget int64) int {
	const least, most, socketsPerBudget = 64 << 10, 512 << 10, 512
	return int(min(max(memoryBudget/socketsPerBudget, least), most))
}

// initSendBuffer gives a new socket the configured send buffer, or else limits its unsent bytes.
func (s *stream) initSendBuffer() {
	tcp, ok := s.socket.(*net.TCPConn)
	if !ok {
		return
	}
	if cfg := &s.srv.cfg; cfg.SendBuffer <= 0 {
		limitUnsentBytes(tcp, unsentBytesFor(cfg.MemoryBudget))
	} else {
		_ = tcp.SetWriteBuffer(cfg.SendBuffer)
	}
}

// EnlargeSendBuffer lets more bytes be in flight than the kernel would choose, if its limits allow that. It
// is for the few connections of distant followers. Only an API's Serve function may call it.
func (c *Conn) EnlargeSendBuffer() { c.stream.enlargeSendBuffer() }

func (s *stream) enlargeSendBuffer() {
	const buffersPerBudget = 16
	if s.sendBufferEnlarged || s.srv.cfg.SendBuffer > 0 {
		return
	}
	s.sendBufferEnlarged = true
	if tcp, ok := s.socket.(*net.TCPConn); ok {
		raiseSendBuffer(tcp, int(s.srv.cfg.MemoryBudget/buffersPerBudget))
	}
}
