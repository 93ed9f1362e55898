// Package record encodes and decodes the records of the metadata log and of the coordinators' internal
// topics, and the control records of all logs.
//
// Except for control records, each type has one method, code, that lists its fields in wire order and serves
// for both encoding and decoding. The "dump" keys in the struct tags of metadata records are for package
// layout, which prints these structs as JSON.
package record
