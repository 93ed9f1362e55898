//go:build !long

package sim

// defaultSeeds is how many seeds TestKRaft runs. The build tag long raises it.
const defaultSeeds = 20
