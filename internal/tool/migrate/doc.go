// Package migrate is `kalda migrate`: it converts a stopped cluster from ZooKeeper mode to KRaft, or rolls it
// back to ZooKeeper mode. docs/how-to/migrate.md describes its use.
//
// The command runs once on each host. A run first reads and checks everything and makes a list of steps; only
// then does it write. Every step is atomic or can be repeated, and the next run finds out from the files and
// znodes which steps remain. The hosts coordinate through one znode; see state.
//
// At no time can both modes have a controller:
//
//   - The first step towards KRaft fences ZooKeeper in one transaction. From then on no broker finds a
//     cluster id there, and none that is already starting can become the controller. Every KRaft controller
//     then gets the same snapshot, which a digest ensures.
//   - In a rollback, each controller first retires its metadata log, which makes it unusable for a KRaft
//     node. It then reports: it records in the znode that it has done so, and copies the log's metadata to
//     ZooKeeper if it is the most up-to-date so far. ZooKeeper is unfenced once a majority has reported. As
//     in a Raft election, the copied log has every committed record, and the remaining controllers cannot
//     commit more.
package migrate
