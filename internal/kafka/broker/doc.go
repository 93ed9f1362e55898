// Package broker is the Kafka API of a node, with one file per API key. A handler decodes its request, calls
// a partition, a coordinator or the controller, and encodes the response.
//
// A Broker answers from an immutable metadata image. ApplyImage has package hosting create the partitions of
// a new image before it publishes the image, so a leader is announced only once it can be written to.
package broker
