// Package storage formats log directories as kafka-storage does, says what is in them, and checks at
// start-up that they are this node's. A formatted directory has a meta.properties, written last, so that an
// interrupted format is seen as none; a controller's metadata directory also has the 0-0 snapshot with the
// records that an empty metadata log begins with.
//
// Before a start it inspects everything and changes nothing until the picture is consistent: see Inspection.
// docs/disk.md lists what is refused.
package storage
