// Package porttest gives tests loopback ports that stay theirs until they end. A port that was only found to
// be free can go to another listener before the test's server binds it.
package porttest

import (
	"fmt"
	"testing"

	"github.com/kalda/kalda/internal/transport"
)

// Port reserves a port that nothing listens on.
func Port(t testing.TB) int {
	t.Helper()
	reserved, err := transport.ReservePort(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = reserved.Close() })
	return reserved.Port
}

// Addr is Port with the loopback host.
func Addr(t testing.TB) string {
	t.Helper()
	return fmt.Sprint("127.0.0.1:", Port(t))
}
