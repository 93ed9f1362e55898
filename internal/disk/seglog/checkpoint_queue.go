package seglog

import "sync"

// checkpointQueue lists the logs that the next checkpoint must visit, each at most once. Every other log has
// nothing to flush, no open file and no hole. No other lock is taken while mu is held.
type checkpointQueue struct {
	mu   sync.Mutex
	logs []*Log
}

// queueForCheckpoint makes the next checkpoint visit the log. The caller has already made its change, or
// holds the log's mu until it has. Most changes need no call of their own, because prepareForChange and every
// use of a segment's files make one.
func (l *Log) queueForCheckpoint() {
	if !l.queued.Load() && !l.queued.Swap(true) {
		l.dir.queue.push(l)
	}
}

func (q *checkpointQueue) push(l *Log) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.logs = append(q.logs, l)
}

// take empties the queue. A log that changes afterwards is queued again.
func (q *checkpointQueue) take() (logs []*Log) {
	q.mu.Lock()
	logs, q.logs = q.logs, nil
	q.mu.Unlock()
	for _, l := range logs {
		l.queued.Store(false)
	}
	return logs
}
