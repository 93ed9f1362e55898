// Package broker is the Kafka API of a node. A handler decodes its request, calls a partition, a coordinator
// or the controller, and encodes the response. apis.go lists the APIs. The handlers are in the files
// api_KEY_name.go; an API that is only forwarded to the controller has no file.
//
// A Broker answers from an immutable metadata image. ApplyImage first creates the partitions of a new image
// (see package hosting) and then publishes the image, so clients learn of a leader only once it accepts
// writes.
//
// A handler that needs a coordinator, the controller or other replicas does not block. It either replies from
// a callback, or parks the request (wire.Request.Park), which a wake-up or a deadline then resumes.
package broker
