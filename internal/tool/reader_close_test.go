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
	at := startNode(t, "127.0.0.1:0", "group.initial.rebalance.delay.ms=3600000").Addr("PLAINTEXT").String()
	try(t, "", "kalda", "topics", "--bootstrap-server", at, "--create", "--topic", "t")
	reader, err := kclient.NewReader(&cli.Env{Err: io.Discard, Getenv: os.Getenv},
		kclient.Props{"bootstrap.servers": at, "group.id": "g"}, kclient.Subscription{Topic: "t"})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for groups := ""; groups != "g\n" && ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
		groups, _, _ = try(t, "", "kalda", "consumer-groups", "--bootstrap-server", at, "--list")
	}
	if reader.Close(time.Millisecond); ctx.Err() != nil {
		t.Fatal("Close waited for the rebalance, or none began")
	}
}
