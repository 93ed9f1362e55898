package tool

import (
	"bytes"
	"context"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/testing/clustertest"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/kclient"
)

// The intact partition's broker is farther away, so the damage is the first answer. The tool ignores the error
// of Poll, as Apache's console consumer does, and must fail nevertheless.
func TestReader_ReadsIntactPartitionsBeforeDamageFailsTheTool(t *testing.T) {
	clustertest.Run(t, clustertest.Config{Controllers: 1, Brokers: 2}, func(t *testing.T, c *clustertest.Cluster) {
		c.CreateTopicOn("damaged", []int32{2})
		c.CreateTopicOn("intact", []int32{3})
		c.Produce("damaged", 0, "lost")
		want := []string{"first", "second", "third"}
		c.Produce("intact", 0, want...)
		flipBitOf(t, c.Node(2).Disk, "/data/damaged-0/00000000000000000000.log", "lost")
		c.Net.Delay(c.Node(3).Host, "app", 20*time.Millisecond)

		var got []string
		var pollErr error
		env := &cli.Env{Err: io.Discard, Getenv: os.Getenv, Network: c.Net.Host("app")}
		code := env.Run(func(env *cli.Env, _ []string) int {
			props := kclient.Props{"bootstrap.servers": c.Node(2).Server().Addr("PLAINTEXT").IP.String() + ":9092"}
			start := map[int32]kgo.Offset{0: kgo.NewOffset().AtStart()}
			r, err := kclient.NewReader(env, props, kclient.Subscription{
				Partitions: map[string]map[int32]kgo.Offset{"damaged": start, "intact": start},
			})
			if err != nil {
				t.Fatal(err)
			}
			defer r.Close(time.Minute)
			got, pollErr = pollUntilError(t, r)
			return 0
		}, nil)

		if !slices.Equal(got, want) {
			t.Errorf("Poll() returned %q before its error; want %q", got, want)
		}
		const wantErr = "damaged batch: CORRUPT_MESSAGE for damaged[0]"
		if pollErr == nil || !strings.Contains(pollErr.Error(), wantErr) {
			t.Errorf("Poll() = %v; want an error with %q", pollErr, wantErr)
		}
		if code != 1 {
			t.Errorf("the exit code is %d; want 1", code)
		}
	})
}

func flipBitOf(t *testing.T, disk vfs.FS, file, text string) {
	t.Helper()
	data, err := vfs.ReadFile(disk, file)
	if err != nil {
		t.Fatal(err)
	}
	data[bytes.Index(data, []byte(text))] ^= 1
	if err := vfs.WriteInPlace(disk, file, data, true); err != nil {
		t.Fatal(err)
	}
}

// pollUntilError reads one record at a time, for at most a minute.
func pollUntilError(t *testing.T, r *kclient.Reader) (values []string, err error) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for err == nil && ctx.Err() == nil {
		var records []*kgo.Record
		records, err = r.Poll(ctx, 1)
		for _, rec := range records {
			values = append(values, string(rec.Value))
		}
	}
	return values, err
}
