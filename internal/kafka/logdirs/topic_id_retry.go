package logdirs

import (
	"errors"
	"syscall"
	"time"

	"github.com/kalda/kalda/internal/format/ident"
)

// In ZooKeeper mode, a replica whose topic id cannot be read is not hosted until the controller names it
// again. An I/O error can pass by itself, so the read is repeated here.

// topicIDRetryLimit is how long the retries last after the first failure. A lasting error needs an operator,
// and a retry must not open the log in the middle of that repair. Also, each read of a bad sector can block
// the disk for seconds. Any LeaderAndIsr request can still open the log, so a restore needs a stopped broker.
const topicIDRetryLimit = time.Minute

func (d *Dir) noteTopicIDError(name ident.TopicPartition, err error) {
	if errors.Is(err, syscall.EIO) {
		d.unreadableIDs.LoadOrStore(name, time.Now())
	}
}

// RetryTopicIDs repeats the reads that ended with an I/O error in UnopenedTopicIDs, and counts each success
// in SuccessfulRetries. A missing or empty file is no success.
func (s *Set) RetryTopicIDs(stop <-chan struct{}) {
	for _, d := range s.onlineDirs() {
		for key, value := range d.unreadableIDs.Range {
			select {
			case <-stop:
				return
			default:
			}
			name, _ := key.(ident.TopicPartition)
			failedAt, _ := value.(time.Time)
			if time.Since(failedAt) <= topicIDRetryLimit && d.canReadTopicID(name) {
				d.unreadableIDs.Delete(name)
				s.successfulRetries.Add(1)
			}
		}
	}
}

func (d *Dir) canReadTopicID(name ident.TopicPartition) bool {
	if d.Stalled() {
		return false
	}
	id, err := d.disk.TopicIDOnDisk(name.Topic, name.Partition)
	return err == nil && id != [16]byte{}
}
