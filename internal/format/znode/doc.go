// Package znode encodes and decodes what Kafka keeps in ZooKeeper, in the layout of Apache Kafka 2.8 to 3.9.
//
// Paths are relative to the chroot of zookeeper.connect. Decoders accept every version of a body that those
// releases read and ignore unknown keys. Encoders write the oldest version that can carry the value, so that
// a 2.8 broker in the same cluster can read it. Errors wrap ErrMalformed and never quote a body, because
// bodies hold credentials; the caller adds the path.
package znode
