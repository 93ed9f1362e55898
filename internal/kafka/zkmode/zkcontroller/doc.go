// Package zkcontroller runs kafka/controller with ZooKeeper as its store.
//
// Every broker stands for election by creating the ephemeral /controller. The winner reads the tree into a
// metadata image and then works in rounds, on one goroutine:
//
//  1. It reads the znodes whose watches fired, and adopts them into the image as records.
//  2. The planner of core/meta reacts to those changes, and to the queued requests.
//  3. It writes the difference to ZooKeeper. Each multi checks the version of /controller_epoch, so a deposed
//     controller changes nothing.
//  4. It hands the image to one sender for each broker, and releases the replies.
//
// Brokers hear only of what ZooKeeper holds. After a conflict or a write with an unknown outcome, the
// controller drops its image and reads the tree again, exactly as a successor would.
//
// If somebody deletes /controller_epoch, a state znode or a parent of notifications, it is created again. A
// topic whose znodes are deleted is no longer served, and its logs stay.
package zkcontroller
