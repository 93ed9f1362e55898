package quorum

import (
	"sync/atomic"
	"time"
)

// diskWorker is the goroutine that runs an Engine's disk jobs. It is kept between jobs, because a new one
// would have to grow its stack, which would delay every commit.
type diskWorker struct {
	jobs     chan func()
	stopped  chan struct{}
	jobBegan atomic.Pointer[time.Time] // It is nil between jobs.
}

func newDiskWorker() *diskWorker {
	return &diskWorker{jobs: make(chan func(), 1), stopped: make(chan struct{})}
}

// run calls afterJob after each job, and returns when jobs is closed.
func (w *diskWorker) run(afterJob func()) {
	defer close(w.stopped)
	for job := range w.jobs {
		w.jobBegan.Store(new(time.Now()))
		job()
		w.jobBegan.Store(nil)
		afterJob()
	}
}

// start implements EngineConfig.StartJob.
func (w *diskWorker) start(job func()) (wait func()) {
	done := make(chan struct{})
	w.jobs <- func() {
		job()
		close(done)
	}
	return func() { <-done }
}
