package destination

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/tags"
)

// ValidateSeal returns the error with which the controller would refuse Seal. It changes nothing.
func (w *Writer) ValidateSeal(ctx context.Context, mirrors []Mirror) error {
	for run := range slices.Chunk(mirrors, maxEntries) {
		plans := map[string]changes{}
		for _, m := range run {
			plans[m.Name] = changeState(m.Setting.Source, tags.MirrorSealed)
		}
		req := alterRequest(slices.Sorted(maps.Keys(plans)), plans)
		req.ValidateOnly = true
		resp, err := call[*kmsg.IncrementalAlterConfigsResponse](ctx, w.client, req)
		if err != nil {
			return err
		}
		for _, r := range resp.Resources {
			if err := brokerError(r.ErrorCode, r.ErrorMessage); err != nil {
				return fmt.Errorf("topic %s: %w", r.ResourceName, err)
			}
		}
	}
	return nil
}

// Override gives topics some settings, and leaves their others alone.
func (w *Writer) Override(ctx context.Context, byTopic map[string]map[string]string) error {
	plans := map[string]changes{}
	for topic, settings := range byTopic {
		plans[topic] = changes{}
		for key, value := range settings {
			plans[topic][key] = &value
		}
	}
	for topic, err := range w.alter(ctx, plans) {
		if err != nil {
			return fmt.Errorf("topic %s: %w", topic, err)
		}
	}
	return nil
}
