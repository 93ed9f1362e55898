package broker

import (
	"strings"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/logdirs"
)

// checkCordonedDirs rejects a value of cordoned.log.dirs that names anything but log directories.
func (b *Broker) checkCordonedDirs(c *Change, value string) {
	var missing []string
	list := strings.Split(value, ",")
	for _, path := range list {
		path = strings.TrimSpace(path)
		if path == "*" && len(list) > 1 {
			c.Reject(kerr.InvalidRequest, "requirement failed: When cordoned.log.dirs is set to *, it must not contain other values")
			return
		}
		if _, known := b.LogDirs().Find(logdirs.CordonedPath(path)); !known && path != "*" && path != "" {
			missing = append(missing, path)
		}
	}
	if len(missing) > 0 {
		c.Reject(kerr.InvalidRequest, "requirement failed: All entries in cordoned.log.dirs must be present in log.dirs or log.dir. Missing entries : "+strings.Join(missing, ", "))
	}
}
