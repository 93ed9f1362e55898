package seglog

import (
	"errors"
	"maps"
	"slices"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
)

// errAmbiguousGap is the error of RecoverUnopened for a log that can be recovered only when it is opened with
// its topic's configuration.
var errAmbiguousGap = errors.New("there is a gap between segments, and without the topic's cleanup.policy it is unknown whether compaction or a power loss left it")

// unrecoveredLogs returns the logs and future logs that were neither opened nor recovered in this run. The
// caller holds mu.
func (d *Dir) unrecoveredLogs() []ident.TopicPartition {
	names := slices.AppendSeq(slices.Collect(maps.Keys(d.unopened)), maps.Keys(d.unopenedFutures))
	return slices.DeleteFunc(names, func(tp ident.TopicPartition) bool {
		return d.recovered[tp] || d.opts.Offline[tp]
	})
}

// RecoverUnopened recovers, after an unclean shutdown, the logs and future logs that are not open, except
// those for which skip returns true. It closes them again. As long as any log is not recovered, the directory
// can record neither a clean shutdown nor the boot id, so every later shutdown looks like a power loss.
//
// No log may be opened, renamed or deleted meanwhile.
func (d *Dir) RecoverUnopened(skip func(ident.TopicPartition) bool) (err error) {
	if d.cleanShutdown {
		return nil
	}
	d.mu.Lock()
	names := d.unrecoveredLogs()
	d.mu.Unlock()
	for _, tp := range slices.DeleteFunc(names, skip) {
		err = errors.Join(err, d.recoverUnopened(tp))
	}
	return err
}

func (d *Dir) recoverUnopened(tp ident.TopicPartition) error {
	d.mu.Lock()
	folder, future := d.unopenedFutures[tp]
	d.mu.Unlock()
	l, err := d.open(Spec{
		Topic: tp.Topic, Partition: tp.Partition, Config: DefaultConfig(), topicConfigUnknown: true,
		Producers: func(batch.Offset) []byte { return nil }, // No snapshot: the next owner replays the log.
	}, future)
	if err != nil {
		return err
	}
	err = errors.Join(l.Close(), d.saveCheckpoints())
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.logs, tp)
	if future {
		d.unopenedFutures[tp] = folder
	} else {
		d.unopened[tp] = true
	}
	d.recovered[tp] = err == nil
	return err
}
