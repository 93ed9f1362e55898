package storage

import (
	"os"
	"path/filepath"
)

// ClusterIDFile is the file that `kalda init` puts beside a server.properties, in place of --cluster-id.
const ClusterIDFile = "cluster-id"

// IsPrepared reports whether a configuration file comes from `kalda init`. Its format takes no further
// argument: another cluster id or --standalone would make a second cluster.
func IsPrepared(configFile string) bool {
	_, err := os.Stat(filepath.Join(filepath.Dir(configFile), ClusterIDFile))
	return configFile != "" && err == nil
}
