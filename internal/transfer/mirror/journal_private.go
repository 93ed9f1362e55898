package mirror

import (
	"context"
	"errors"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/mirrorlog"
)

// privateJournal is the journal of mirrorlog.PrivateTopic. A denial fails no command, because a status needs
// no ClusterAction, and brokers of release 0.4.0 do not grant the topic with it.
type privateJournal struct {
	*journal
	notice func(format string, args ...any)
	told   sync.Once
}

// load is refresh, except that a denial is only a notice.
func (j *privateJournal) load(ctx context.Context) error {
	return j.tolerateDenial(j.refresh(ctx))
}

// save is write, except that a denial is only a notice.
func (j *privateJournal) save(ctx context.Context, records []batch.Record) error {
	return j.tolerateDenial(j.write(ctx, mirrorlog.CheckpointPartition, records))
}

func (j *privateJournal) tolerateDenial(err error) error {
	if !errors.Is(err, kerr.TopicAuthorizationFailed) {
		return err
	}
	j.told.Do(func() {
		j.notice("This user cannot read or save the schemas and quotas for a failover. That takes ClusterAction on the destination, and with Kalda 0.4 All on %s.", j.topic)
	})
	return nil
}
