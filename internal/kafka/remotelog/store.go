package remotelog

import (
	"fmt"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/objectstore"
)

// OpenStore returns the configured store. It does not contact a server, since a broker must be able to start
// and serve its local logs while that is down.
func OpenStore(fsys vfs.FS, c *config.RemoteStore) (store objectstore.Store, err error) {
	if c.Folder != "" {
		store, err = objectstore.OpenSharedFolder(fsys, c.Folder)
	} else {
		store, err = objectstore.OpenS3(c)
	}
	if err != nil {
		return nil, fmt.Errorf("remote storage: %w", err)
	}
	return store, nil
}
