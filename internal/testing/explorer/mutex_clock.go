//go:build slowsyncs

package explorer

import (
	"slices"
	"sync"
	_ "unsafe" // for go:linkname
)

// The clock of testing/synctest stands still while a goroutine waits for a mutex, because the holder might be
// outside the test. So a sync that sleeps under a contended mutex would never end. All of a node's mutexes
// are inside the test, and this file tells the runtime to treat such a wait like one for a channel. It uses
// two private tables of the runtime, which is why it is not part of an ordinary build.

const clockPassesMutexes = true

// waitReasons is fewer than the runtime has, and includes those of mutexes.
const waitReasons = 32

//go:linkname waitReasonNames runtime.waitReasonStrings
var waitReasonNames [waitReasons]string

//go:linkname letsClockAdvance runtime.isIdleInSynctest
var letsClockAdvance [waitReasons]bool

// prepareClock must be called before the first run.
var prepareClock = sync.OnceFunc(func() {
	for _, name := range []string{"sync.Mutex.Lock", "sync.RWMutex.RLock", "sync.RWMutex.Lock"} {
		i := slices.Index(waitReasonNames[:], name)
		if i < 0 {
			panic("this version of Go has no wait reason " + name)
		}
		letsClockAdvance[i] = true
	}
})
