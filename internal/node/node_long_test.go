//go:build long

package node

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/transport/porttest"
)

func TestNode_BrokerAndControllerApart(t *testing.T) {
	ctl := porttest.Port(t)
	node := func(id int, roles, listeners string) *config.Server {
		dir := t.TempDir()
		meta := fmt.Sprintf("version=1\nnode.id=%d\ncluster.id=MkU3OEVBNTcwNTJENDM2Qg\n", id)
		if err := os.WriteFile(filepath.Join(dir, "meta.properties"), []byte(meta), 0o644); err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(dir, "server.properties")
		text := fmt.Sprintf("process.roles=%s\nnode.id=%d\ncontroller.quorum.voters=1@127.0.0.1:%d\n"+
			"controller.listener.names=CONTROLLER\nlisteners=%s\nlog.dirs=%s\noffsets.topic.replication.factor=1\n",
			roles, id, ctl, listeners, dir)
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		cfg, _, err := config.Load(file, nil)
		if err != nil {
			t.Fatal(err)
		}
		return cfg
	}
	c, _ := started(t, node(1, "controller", fmt.Sprintf("CONTROLLER://127.0.0.1:%d", ctl)))
	defer stop(t, c)
	b, _ := started(t, node(2, "broker", "PLAINTEXT://127.0.0.1:0"))
	defer stop(t, b)
	cl := client(t, b, kgo.DefaultProduceTopic("t"), kgo.ConsumeTopics("t"))
	if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 1, 1, map[string]*string{"retention.ms": new("60000")}, "t"); err != nil {
		t.Fatal(err)
	}
	produce(t, cl, "t", 0, 5)
	if got := consume(t, cl, 5); got[4] != "4" {
		t.Errorf("consumed %v", got)
	}
}
