//go:build unix

package tool

import (
	"fmt"
	"os"
	"testing"
)

func TestClientFile_APipeGivesTheAddressAndTheSettings(t *testing.T) {
	servers := "bootstrap.servers=" + startDefaultNode(t) + "\n"
	for _, line := range []string{"topics --list", "cluster cluster-id", "produce t v", "users list", "lag"} {
		for setting, want := range map[string]string{"": "exit 0$", "security.protocol=WRONG": "WRONG.*exit 1$"} {
			r, w, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			fmt.Fprintln(w, servers+setting)
			w.Close()
			expectOutput(t, fmt.Sprint(line, " --command-config /dev/fd/", r.Fd()), "", want)
			r.Close()
		}
	}
	expectOutput(t, "topics --list --command-config missing", "", "missing: no such file.*exit 1$")
}
