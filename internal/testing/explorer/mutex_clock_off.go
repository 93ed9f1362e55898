//go:build !slowsyncs

package explorer

const clockPassesMutexes = false

func prepareClock() {}
