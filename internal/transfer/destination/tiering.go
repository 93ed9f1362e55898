package destination

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/kerr"
)

// ErrUploading means that a tiered partition takes no more records until it has moved older ones off its
// disk.
var ErrUploading = errors.New("the destination first uploads older records to tiered storage")

// enableTiering tiers the copies of tiered topics. It does so only once, because the local retention must
// suit the destination's disks: an operator may change it there, or set remote.storage.enable=false
// beforehand.
func (w *Writer) enableTiering(ctx context.Context, jobs []*topicJob) {
	plans := map[string]changes{}
	for _, j := range jobs {
		_, decided := j.current.values[mirror.KeyTiered]
		if decided || !config.IsTiered(j.Configs) {
			continue
		}
		plans[j.Name] = changes{}
		for key, value := range j.Configs {
			if _, own := j.current.values[key]; !own && mirror.IsTieringKey(key) {
				plans[j.Name][key] = &value
			}
		}
	}
	errs := w.alterWithinRetention(ctx, jobs, plans)
	for _, j := range jobs {
		err := errs[j.Name]
		if !Permanent(err) {
			j.Err = err
			continue
		}
		j.Untiered = fmt.Errorf("it is tiered on its source, but here all its records must fit on the brokers' disks, unless you set up tiered storage (remote.log.storage.system.enable) and run this again: %w", err)
		j.LeftOut = append(j.LeftOut, mirror.KeyTiered)
		slices.Sort(j.LeftOut)
	}
}

// alterWithinRetention is alter, but lowers a tiered topic's local retention if that stands in the way. It
// may come from the brokers' defaults, so only a refusal tells.
func (w *Writer) alterWithinRetention(ctx context.Context, jobs []*topicJob, plans map[string]changes,
) map[string]error {
	errs := w.alter(ctx, plans)
	fitted := map[string]changes{}
	for _, j := range jobs {
		if !errors.Is(errs[j.Name], kerr.InvalidConfig) {
			continue
		}
		after := maps.Clone(j.current.values)
		for key, value := range plans[j.Name] {
			delete(after, key)
			if value != nil {
				after[key] = *value
			}
		}
		if !config.IsTiered(after) {
			continue
		}
		fitted[j.Name] = maps.Clone(plans[j.Name])
		for key, value := range mirror.FitLocalRetention(mirror.Settings{Overrides: j.wanted, Inherited: after}) {
			fitted[j.Name][key] = &value
		}
	}
	maps.Copy(errs, w.alter(ctx, fitted))
	return errs
}
