//go:build long

package tool

import (
	"os"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/transport/porttest"
)

// A description of a broker shows only the file's pattern if a stored one applies too.
func TestApply_KnowsBothPatternsOfProtectedTopics(t *testing.T) {
	const key = "kalda.topic.rules.protected.pattern"
	addr := porttest.Addr(t)
	startNode(t, addr, key+"=filed")
	profile := "bootstrap.servers=" + addr
	t.Chdir(t.TempDir())
	runWithProfile(t, profile, "configs --alter --broker-defaults --add-config "+key+"=stored")
	for _, c := range [][2]string{
		{"topics: {filed: {}, stored: {}, other: {}}", "Done: 3 created"},
		{"topics: {filed: {delete: true}, other: {delete: true}}", "nothing was changed"},
		{"topics: {stored: {delete: true}, other: {delete: true}}", "nothing was changed"},
		{"topics: {other: {delete: true}}", "1 deleted"},
	} {
		if err := os.WriteFile("file.yaml", []byte(c[0]), 0o600); err != nil {
			t.Fatal(err)
		}
		got := runWithProfile(t, profile, "apply file.yaml --execute --allow delete")
		if !strings.Contains(got, c[1]) {
			t.Errorf("apply of %s printed %q; want %q", c[0], got, c[1])
		}
	}
}
