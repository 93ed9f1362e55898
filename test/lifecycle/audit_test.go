//go:build processes

package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kalda/kalda/test/operator"
)

// audit checks that the site holds a history's records, schemas and committed offsets.
func (s *site) audit(want history) error {
	stored, err := s.readRecords()
	if err != nil {
		return err
	}
	return errors.Join(want.writes.checkStored(stored), s.checkSchemas(want), s.checkCommits(want))
}

// readRecords reads both topics up to their last stable offsets.
func (s *site) readRecords() (contents, error) {
	ctx, cancel := context.WithTimeout(s.Ctx, clientLimit)
	defer cancel()
	client := s.newClient(alice, kgo.KeepControlRecords(), kgo.FetchMaxWait(200*time.Millisecond))
	defer client.Close()
	stored := contents{}
	err := operator.ReadAll(ctx, client, []string{orders, payments}, func(r *kgo.Record) {
		stored[string(r.Key)] = append(stored[string(r.Key)], positionOf(r))
	})
	if err != nil {
		return nil, err
	}
	return stored, nil
}

func (n *node) readSchemas() (map[int]string, error) {
	stored := map[int]string{}
	return stored, n.withRegistry(alice, func(registry *sr.Client) error {
		all, err := registry.AllSchemas(n.site.Ctx)
		for _, version := range all {
			stored[version.ID] = version.Schema.Schema
		}
		return err
	})
}

func (s *site) checkSchemas(want history) error {
	var faults []string
	for _, n := range s.members() {
		stored, err := n.readSchemas()
		if err != nil {
			return err
		}
		for id, registered := range want.schemas {
			if stored[id] != registered {
				faults = append(faults, fmt.Sprintf("%s has lost schema %d, and has %q", n.Name, id, stored[id]))
			}
		}
	}
	return operator.Summarize(faults)
}

func (s *site) checkCommits(want history) error {
	client := s.newClient(alice)
	defer client.Close()
	stored, err := kadm.NewClient(client).FetchOffsets(s.Ctx, group)
	if err != nil {
		return fmt.Errorf("fetching the group's offsets: %w", err)
	}
	var faults []string
	for p, offset := range want.commits {
		if got := stored[p.topic][p.index].At; got < offset {
			faults = append(faults, fmt.Sprintf("the group committed %v, but is back at %d", position{p, offset}, got))
		}
	}
	return operator.Summarize(faults)
}
