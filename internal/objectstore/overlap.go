package objectstore

import "sync"

// Overlap makes the calls 0 to n-1, up to width at a time, so that their round trips overlap. It starts none
// after a failure. It returns how many of the leading calls have succeeded, and the error of the next.
func Overlap(n, width int, call func(i int) error) (succeeded int, err error) {
	var (
		mu      sync.Mutex
		workers sync.WaitGroup
		next    int
	)
	succeeded = n
	take := func() (i int, ok bool) {
		mu.Lock()
		defer mu.Unlock()
		next++
		return next - 1, next <= succeeded
	}
	for range min(n, width) {
		workers.Go(func() {
			for i, ok := take(); ok; i, ok = take() {
				failure := call(i)
				mu.Lock()
				if failure != nil && i < succeeded {
					succeeded, err = i, failure
				}
				mu.Unlock()
			}
		})
	}
	workers.Wait()
	return succeeded, err
}
