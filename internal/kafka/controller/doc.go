// Package controller runs core/meta on top of the metadata quorum. It plans the records for each request,
// appends them, and replies when they are committed and published. It has two implementations of
// quorum.Machine: Controller for nodes with the controller role, and Loader for the others.
//
// All planning and applying happens on the quorum's goroutine. Handle, Image and OnConnection may be called
// from any goroutine.
//
// The active Controller keeps two images. The committed image is the one that is published. The pending image
// also has everything that was appended and is not committed yet, and the planner reads it. Losing the
// leadership drops the pending image.
//
// A reply is parked with the offset of its last record, and is sent after the image of that offset is
// published. So a client that gets a reply can also see the effect of its request.
package controller
