//go:build long

package registry_test

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/testing/clustertest"
)

// sendFrom opens connections from another machine than the rig's, and writes a text to each.
func (r rig) sendFrom(host string, connections int, text string) {
	// net/http keeps a connection for half a second after a request that it has not read to its end.
	r.t.Cleanup(func() { time.Sleep(time.Second) })
	for range connections {
		c, err := r.Net.Host(host).Dial(r.t.Context(), r.Node(1).Host+":8081")
		r.must(err)
		r.t.Cleanup(func() { c.Close() })
		go io.WriteString(c, text)
		time.Sleep(time.Microsecond)
	}
}

func TestAStalledClientDelaysNoOther(t *testing.T) {
	run(t, clustertest.Config{Combined: 1}, func(r rig) {
		r.want(1, register("a", "A"), "200")
		long := strings.Repeat(" ", 40_000)
		r.sendFrom("stalled", 8, "POST /subjects/a HTTP/1.1\r\nHost: x\r\nContent-Length: 50000\r\n\r\n"+long)
		r.sendFrom("stalled", 1100, "GET ")
		r.client.Timeout = time.Second // on the virtual clock
		r.want(1, register("b", "B")+long, "200")
	})
}
