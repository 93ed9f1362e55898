//go:build long

package protobuf

const seedFactor = 10
