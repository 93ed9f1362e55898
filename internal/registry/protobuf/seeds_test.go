//go:build !long

package protobuf

// seedFactor multiplies the number of seeds of each property. The build tag long raises it.
const seedFactor = 1
