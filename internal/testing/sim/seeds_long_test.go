//go:build long

package sim

const defaultSeeds = 200
