// Package migrate is `kalda migrate`: it converts a stopped cluster from ZooKeeper mode to KRaft, and back.
// docs/migration.md describes its use.
//
// The command runs once on each host. A run first reads and checks everything and makes a list of steps; only
// then does it write. Every step is atomic or can be repeated, and the next run finds out from the files and
// znodes which steps remain. The hosts agree through one znode; see state.
//
// At no time can both modes have a controller:
//
//   - The first step towards KRaft fences ZooKeeper in one transaction. From then on no broker finds a
//     cluster id there, and none that is already starting can become the controller. Every KRaft controller
//     then gets the same snapshot, which a digest ensures.
//   - On the way back a controller first makes its metadata log unusable for a KRaft node, and then reports
//     it. ZooKeeper receives the most up-to-date log that was reported, and is unfenced once a majority has
//     reported. As in a Raft election, that log has every committed record, and the others cannot commit
//     more.
package migrate
