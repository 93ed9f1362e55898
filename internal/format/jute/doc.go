// Package jute encodes and decodes ZooKeeper's records exactly as Apache ZooKeeper 3.9 does: requests,
// replies, watch events, transactions, and the messages between servers.
//
// A record is its fields in order, without tags or padding. Numbers are big-endian. Strings and buffers are
// preceded by their length, which is -1 for null. Framing, such as the length before a client's request or
// the checksum of a log entry, is left to the caller.
//
// Null and empty stay distinct wherever a client could notice: a nil slice is null, and an empty one is
// empty. A null string decodes as "" unless its field has the type Text, and a null path is malformed.
//
// Decoding checks every length against the remaining input, so the memory that a frame takes is bounded by
// its size. A Decoder keeps its first error and returns zero values from then on, so the caller checks Err
// once, at the end.
package jute
