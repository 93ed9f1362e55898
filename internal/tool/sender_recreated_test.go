package tool

import (
	"io"
	"os"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/kclient"
)

func TestSender_FollowsARecreatedTopic(t *testing.T) {
	t.Parallel()
	at := startNode(t, "127.0.0.1:0").Addr("PLAINTEXT").String()
	sender, err := kclient.NewSender(&cli.Env{Err: io.Discard, Getenv: os.Getenv},
		kclient.Props{"bootstrap.servers": at}, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer sender.Close()
	for _, values := range [][]string{{"old"}, {"a", "b", "c"}} {
		try(t, "", "kalda", "topics", "--bootstrap-server", at, "--delete", "--if-exists", "--topic", "t")
		try(t, "", "kalda", "topics", "--bootstrap-server", at, "--create", "--topic", "t")
		for i, value := range values {
			sender.Send(&kgo.Record{Topic: "t", Value: []byte(value)}, func(r *kgo.Record, err error) {
				if err != nil || r.Offset != int64(i) {
					t.Errorf("record %q: offset %d, error %v; want offset %d", value, r.Offset, err, i)
				}
			})
		}
		sender.Flush()
	}
}
