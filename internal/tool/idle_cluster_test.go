package tool

import (
	"fmt"
	"testing"

	"github.com/kalda/kalda/embed"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/tool/kafkazk"
	"github.com/kalda/kalda/internal/zkclient"
)

// idleCluster returns a ZooKeeper with three registered brokers and two topics. No controller changes it.
func idleCluster(t *testing.T) (string, *kafkazk.Client) {
	t.Helper()
	connect := embed.ZooKeeper(t).Addr() + "/kafka"
	zk, err := kafkazk.Connect(t.Context(), connect, zkclient.Config{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(zk.Close)
	broker := string(znode.Broker{Endpoints: []record.EndPoint{{Name: "PLAINTEXT", Host: "127.0.0.1", Port: 1}}}.Encode())
	const state = `{"controller_epoch":1,"leader":%d,"version":1,"leader_epoch":0,"isr":[%s]}`
	for _, n := range [][2]string{
		{"/brokers/ids/1", broker},
		{"/brokers/ids/2", broker},
		{"/brokers/ids/3", broker},
		{"/brokers/topics/__consumer_offsets", `{"version":1,"partitions":{"0":[1]}}`},
		{"/brokers/topics/orders", `{"version":3,"topic_id":"MkU3OEVBNTcwNTJENDM2Qg","partitions":{"0":[1,2],"1":[2,3]}}`},
		{"/brokers/topics/orders/partitions/0/state", fmt.Sprintf(state, 1, "1,2")},
		{"/brokers/topics/orders/partitions/1/state", fmt.Sprintf(state, 3, "3")},
	} {
		if err := zk.CreateWithParents(t.Context(), n[0], []byte(n[1])); err != nil {
			t.Fatal(err)
		}
	}
	return connect, zk
}
