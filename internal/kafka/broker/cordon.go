package broker

import (
	"strings"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/logdirs"
)

// judgeCordoned refuses what names no log directory.
func (b *Broker) judgeCordoned(c *change, value string) {
	var missing []string
	list := strings.Split(value, ",")
	for _, path := range list {
		path = strings.TrimSpace(path)
		if path == "*" && len(list) > 1 {
			c.refuse(kerr.InvalidRequest, "requirement failed: When cordoned.log.dirs is set to *, it must not contain other values")
			return
		}
		if _, known := b.LogDirs().Find(logdirs.CordonedPath(path)); !known && path != "*" && path != "" {
			missing = append(missing, path)
		}
	}
	if len(missing) > 0 {
		c.refuse(kerr.InvalidRequest, "requirement failed: All entries in cordoned.log.dirs must be present in log.dirs or log.dir. Missing entries : "+strings.Join(missing, ", "))
	}
}
