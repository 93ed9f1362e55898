// Package node is the composition root: it builds the parts of a node from a configuration, connects them,
// starts them in order and stops them in reverse order.
//
// A node has the broker role, the controller role, or both. Its state machine in the metadata quorum is a
// controller.Controller if it has the controller role, and a controller.Loader otherwise. Both hand images to
// the applier, which gives them to the broker on its own goroutine.
//
// Start: inspect the directories, bind the sockets, join the quorum, serve the controller listeners, register
// the broker, apply its first image, get unfenced, serve clients. Stop: controlled shutdown, resign from the
// quorum's leadership, close the listeners, the broker and the quorum.
package node
