package tool

import (
	"context"
	"io"
	"os"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/kclient"
)

func TestReader_CloseAbandonsAPendingJoin(t *testing.T) {
	t.Parallel()
	addr := startNode(t, "127.0.0.1:0", "group.initial.rebalance.delay.ms=3600000").Addr("PLAINTEXT").String()
	runKalda(t, "", "kalda", "topics", "--bootstrap-server", addr, "--create", "--topic", "t")
	reader, err := kclient.NewReader(&cli.Env{Err: io.Discard, Getenv: os.Getenv},
		kclient.Props{"bootstrap.servers": addr, "group.id": "g"}, kclient.Subscription{Topic: "t"})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for groups := ""; groups != "g\n" && ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
		groups, _, _ = runKalda(t, "", "kalda", "consumer-groups", "--bootstrap-server", addr, "--list")
	}
	if reader.Close(time.Millisecond); ctx.Err() != nil {
		t.Fatal("Close waited for the rebalance, or none began")
	}
}
