//go:build long

package migrate

import (
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
)

// A broker in ZooKeeper mode does not start with a tiered replica.
func TestToZooKeeper_RefusesATieredTopic(t *testing.T) {
	withStoppedCluster(t, 1, func(f fixture) {
		n := f.Nodes[0]
		f.convert(options{}, n)
		content, err := vfs.ReadFile(n.Disk, kraftFile)
		f.must(err)
		content = append(content, "\nremote.log.storage.system.enable=true\nkalda.remote.storage.url=s3://b/p\n"...)
		f.must(vfs.WriteFile(n.Disk, kraftFile, content))
		f.start(kraftFile)
		f.CreateTopic("tiered", 1, 1, "remote.storage.enable=true")
		f.Produce("tiered", 0, "a")
		f.stop()
		if err := f.run(n, rollbackOptions); err == nil || !strings.Contains(err.Error(), "uses tiered storage") {
			t.Errorf("the conversion gave %v", err)
		}
	})
}
