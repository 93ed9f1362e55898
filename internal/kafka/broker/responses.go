package broker

import (
	"slices"
	"sync"
)

// operationsNotRequested is the value of an authorized-operations field that the client did not ask for.
const operationsNotRequested int32 = -1 << 31

// Apache's messages for UNKNOWN_TOPIC_OR_PARTITION and UNSUPPORTED_VERSION.
const (
	unknownPartitionMessage   = "This server does not host this topic-partition."
	unsupportedVersionMessage = "The version of API is not supported."
)

// countdown returns a function whose nth call, on any goroutine, runs done. If n is 0, done runs at once.
func countdown(n int, done func()) func() {
	if n == 0 {
		done()
		return func() {}
	}
	var mu sync.Mutex
	return func() {
		mu.Lock()
		n--
		last := n == 0
		mu.Unlock()
		if last {
			done()
		}
	}
}

// distinct removes repeated names in place, keeping the first of each.
func distinct(names []string) []string {
	seen := make(map[string]bool, len(names))
	return slices.DeleteFunc(names, func(name string) bool {
		twice := seen[name]
		seen[name] = true
		return twice
	})
}

// convertAll converts the elements of a slice. The result is nil only if from is nil, so a null array of the
// protocol stays null and an empty array stays empty.
func convertAll[A, B any](from []A, convert func(*A) B) []B {
	if from == nil {
		return nil
	}
	to := make([]B, len(from))
	for i := range from {
		to[i] = convert(&from[i])
	}
	return to
}
