package seglog

import (
	"errors"
	"maps"
	"slices"

	"github.com/kalda/kalda/internal/format/batch"
)

// errAmbiguousGap leaves a log as it is until it is opened with its topic's configuration.
var errAmbiguousGap = errors.New("only the topic's cleanup.policy shows whether compaction or a power cut left a gap between segments")

// unverified lists the logs and copies that nobody has opened or recovered in this run. The caller holds mu.
func (d *Dir) unverified() []TopicPartition {
	names := slices.AppendSeq(slices.Collect(maps.Keys(d.found)), maps.Keys(d.futures))
	return slices.DeleteFunc(names, func(tp TopicPartition) bool { return d.verified[tp] })
}

// RecoverUnopened recovers, after an unclean stop, the logs and copies that nobody has opened, except those
// that skip names. They stay unopened. While one is not recovered, the directory can record neither a clean
// shutdown nor this boot, so that every later stop looks like a power loss.
//
// No log may be opened, renamed or deleted meanwhile.
func (d *Dir) RecoverUnopened(skip func(TopicPartition) bool) (err error) {
	if d.clean {
		return nil
	}
	d.mu.Lock()
	names := d.unverified()
	d.mu.Unlock()
	for _, tp := range slices.DeleteFunc(names, skip) {
		err = errors.Join(err, d.recoverUnopened(tp))
	}
	return err
}

func (d *Dir) recoverUnopened(tp TopicPartition) error {
	d.mu.Lock()
	folder, future := d.futures[tp]
	d.mu.Unlock()
	l, err := d.open(Spec{
		Topic: tp.Topic, Partition: tp.Partition, Config: DefaultConfig(), policyUnknown: true,
		Producers: func(batch.Offset) []byte { return nil }, // A later owner replays them.
	}, future)
	if err != nil {
		return err
	}
	err = errors.Join(l.Close(), d.saveCheckpoints())
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.logs, tp)
	if future {
		d.futures[tp] = folder
	} else {
		d.found[tp] = true
	}
	d.verified[tp] = err == nil
	return err
}
