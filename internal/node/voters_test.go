package node

import (
	"errors"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// Data of a node without a file has its voter from the configuration: a server.properties that names none is refused,
// and not waited with. One that names others to ask is a follower's.
func TestNode_RefusesToWaitForItself(t *testing.T) {
	disk := vfs.NewMem()
	if err := mustBoot(t, disk).end(); err != nil {
		t.Fatal(err)
	}
	r, err := boot(t, disk, "controller.quorum.voters=")
	if !errors.Is(err, ErrNoVoters) || !strings.Contains(err.Error(), "controller.quorum.voters, which is no longer set") {
		t.Fatalf("boot() = %v; want ErrNoVoters, saying that controller.quorum.voters is no longer set\n%s",
			err, r.log)
	}
	mustBoot(t, disk).end()
}
