// Package firstgc postpones the first garbage collection of the program that imports it, so that a node's
// start or a short command needs none.
//
// The libraries and a node's start allocate enough for the runtime to begin a collection. That lengthens the
// start by about 6%, and the collector's own tables take as much memory as it frees.
package firstgc

import (
	"os"
	"runtime"
	"runtime/debug"
)

const (
	defaultPercent = 100
	// startPercent raises the runtime's smallest heap goal from 4 MiB to 9 MiB. No server or tool chooses this
	// value, so restore can tell whether one of them has chosen its own.
	startPercent = 225
)

func init() { postpone() }

// postpone raises GOGC until the next collection, unless the operator has set it. A memory limit still
// applies.
func postpone() {
	if os.Getenv("GOGC") != "" {
		return
	}
	debug.SetGCPercent(startPercent)
	// Finalizers run one at a time, so this does not race with the one by which a server tunes GOGC.
	runtime.SetFinalizer(new([16]byte), func(*[16]byte) { restore() })
}

// restore returns to the default GOGC, unless a server or tool has chosen its own meanwhile.
func restore() {
	if chosen := debug.SetGCPercent(defaultPercent); chosen != startPercent {
		debug.SetGCPercent(chosen)
	}
}
