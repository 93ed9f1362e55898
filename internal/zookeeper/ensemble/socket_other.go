//go:build !unix

package ensemble

func newSocket(c *conn) socket { return plainSocket{c} }
