package workload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The topic archive is tiered, and has only its last segments on the node's disk.
const (
	archive           = "archive"
	archivePartitions = 4
	archiveValueBytes = 10_000
)

func (r *run) fillArchive(ctx context.Context) error {
	configs := map[string]*string{
		"remote.storage.enable": new("true"), "local.retention.bytes": new("1"),
		"segment.bytes": new(strconv.Itoa(segmentBytes)),
	}
	if _, err := r.admin.CreateTopic(ctx, archivePartitions, 1, configs, archive); err != nil {
		return err
	}
	for p := range int32(archivePartitions) {
		records := recordsAt(archive, p, 0, r.archiveRecords, archiveValueBytes)
		if err := r.client.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return err
		}
	}
	for remote := false; !remote; {
		starts, err := r.admin.ListLocalLogStartOffsets(ctx, archive)
		if err := errors.Join(err, pause(ctx, pollInterval)); err != nil {
			return fmt.Errorf("waiting for the copies in remote storage: %w", err)
		}
		remote = true
		for p := range int32(archivePartitions) {
			localRecords := r.archiveRecords - starts[archive][p].Offset
			remote = remote && localRecords*archiveValueBytes < 2*segmentBytes
		}
	}
	return nil
}

// readArchive reads the ith of remoteConsumers equal parts of the topic, so no two need the same blocks.
func (r *run) readArchive(ctx context.Context, i int32) error {
	length := r.archiveRecords / (remoteConsumers / archivePartitions)
	next := int64(i/archivePartitions) * length
	end := next + length
	return r.consume(ctx, archive, i%archivePartitions, next, func(rec *kgo.Record) error {
		err := checkValue(rec, next, archiveValueBytes)
		next++
		if err == nil && next == end {
			return errEnough
		}
		return err
	})
}

// searchArchive has the console find one record among the oldest 1,000 of a partition. A search that reaches
// its time limit on a busy machine is repeated.
func (r *run) searchArchive(ctx context.Context) error {
	const attempts = 20
	url := fmt.Sprintf("http://%s/topics/%s/search?partition=2&before=%s&value=%s", r.HTTP, archive,
		strconv.FormatInt(1000, 36), labelOf(2, 7))
	var page string
	for range attempts {
		var err error
		if page, err = get(ctx, url); err != nil {
			return err
		}
		if strings.Count(page, "single=1") == 1 && strings.Contains(page, "partition=2&offset=7&") {
			return nil
		}
		r.Logf("a search ended without its record")
	}
	return fmt.Errorf("the search did not find exactly its record:\n%s", page)
}

func get(ctx context.Context, url string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	return string(page), err
}
