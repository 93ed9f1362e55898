package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/kalda/kalda/embed"
	"github.com/kalda/kalda/raft"
	"github.com/kalda/kalda/recipes"
)

func commandsSince050() map[string]command {
	return map[string]command{"znodes": useZnodes, "export": useExport, "secured": useSecuredCluster}
}

func useZnodes(ctx context.Context, _ []string) {
	sentinels = append(sentinels, sentinel{"zk.ErrNoNode", zk.ErrNoNode},
		sentinel{"zk.ErrNodeExists", zk.ErrNodeExists}, sentinel{"zk.ErrBadVersion", zk.ErrBadVersion},
		sentinel{"zk.ErrNotEmpty", zk.ErrNotEmpty})
	config := server
	config.Servers = []string{server.Servers[0] + "/team"}
	client := must(recipes.Connect(ctx, config))
	defer client.Close()

	fmt.Println("create:", must(client.Create(ctx, "/app", []byte("a"), recipes.Persistent)))
	fmt.Println("create in sequence:", must(client.Create(ctx, "/app/item-", nil, recipes.Sequential)))
	report("create again", errorOf(client.Create(ctx, "/app", nil, recipes.Persistent)))
	report("create without a parent", errorOf(client.Create(ctx, "/none/child", nil, recipes.Persistent)))
	report("get a missing znode", errorOf(client.Get(ctx, "/none")))
	report("set another version", errorOf(client.Set(ctx, "/app", nil, 7)))
	report("delete a parent", client.Delete(ctx, "/app", recipes.AnyVersion))
	change := recipes.SetOp("/app", []byte("b"), 0)
	report("multi with a failing step", errorOf(client.Multi(ctx, change, recipes.CheckOp("/none", 0))))
	report("multi", errorOf(client.Multi(ctx, change, recipes.CheckOp("/app", 1))))
	znode := must(client.Get(ctx, "/app"))
	fmt.Printf("get: %s in version %d\n", znode.Data, znode.Stat.Version)
	fmt.Println("children:", must(client.Children(ctx, "/app")))
	for tree, err := range client.WatchTree(ctx, "/app") {
		fmt.Println("tree:", slices.Sorted(maps.Keys(must(tree, err))))
		break
	}

	fmt.Println("a missing counter:", must(client.Count(ctx, "/counter")))
	fmt.Println("sums:", must(client.Add(ctx, "/counter", 5)), must(client.Add(ctx, "/counter", -2)))
	fmt.Printf("the counter's znode: %x\n", must(client.Get(ctx, "/counter")).Data)
	report("count another znode", errorOf(client.Count(ctx, "/app")))
	must(client.Acquire(ctx, "/semaphore", 2))
	report("a second lease", errorOf(client.Acquire(ctx, "/semaphore", 2)))
	report("a limit of 0", errorOf(client.Acquire(ctx, "/semaphore", 0)))
	report("a double barrier", client.DoubleBarrier(ctx, "/barrier", 1, func() error { return nil }))
	report("failed work", client.DoubleBarrier(ctx, "/barrier", 1, func() error { return errors.New("failed") }))
	check(client.Offer(ctx, "/queue", []byte("job")))
	fmt.Printf("taken: %s\n", must(client.Take(ctx, "/queue")).Data)
}

func soleMember(cluster string) raft.Config {
	config := memberConfig(cluster, 1)
	config.Peers = peers[:1]
	return config
}

func useExport(ctx context.Context, _ []string) {
	config := soleMember("founded")
	config.ExplicitFounding = true
	node := must(raft.Open(config, &commandList{}))
	report("found", node.Found(ctx))
	report("found again", node.Found(ctx))
	for leadership := range node.WatchLeadership(ctx) {
		if leadership.Leading {
			fmt.Println("leader:", leadership.Leader)
			break
		}
	}
	must(node.Propose(ctx, []byte("exported")))
	for _, p := range must(node.Progress(ctx)) {
		fmt.Printf("member %d: voter %t, leader %t\n", p.ID, p.IsVoter, p.IsLeader)
	}
	var export bytes.Buffer
	report("export", errorOf(node.Export(ctx, &export)))
	check(node.Close())
	report("export after close", errorOf(node.Export(ctx, &bytes.Buffer{})))

	report("import into a member's folder", raft.Import(config, bytes.NewReader(export.Bytes())))
	config = soleMember("imported")
	report("import other data", raft.Import(config, strings.NewReader("not an export of any cluster")))
	report("import a part", raft.Import(config, bytes.NewReader(export.Bytes()[:export.Len()-1])))
	report("open after that", errorOf(raft.Open(config, &commandList{})))
	report("import", raft.Import(config, &export))
	list := &commandList{}
	node = must(raft.Open(config, list))
	check(node.Read(ctx, func() { fmt.Println("imported:", list.commands) }))
	check(node.Close())
}

func useSecuredCluster(ctx context.Context, _ []string) {
	cluster := must(embed.StartKafka(ctx, embed.TLS(), embed.Ports(9095), embed.User("shop", "secret"),
		embed.Allow("shop", "topic:orders*", "Write"), embed.Topic("orders-eu", 1), embed.Topic("payments", 1)))
	report("settings of a missing user", errorOf(cluster.ClientSettings("none")))
	report("cut off without Faults", cluster.CutOff(1))
	settings := must(cluster.ClientSettings("shop"))
	fmt.Println(settings.Addrs, settings.Mechanism, settings.Java["security.protocol"],
		settings.Librdkafka["sasl.username"])
	login := scram.Auth{User: settings.User, Pass: settings.Password}.AsSha512Mechanism()
	client := must(kgo.NewClient(kgo.SeedBrokers(settings.Addrs...), kgo.DialTLSConfig(settings.TLS), kgo.SASL(login)))
	for _, topic := range []string{"orders-eu", "payments"} {
		report("produce to "+topic, client.ProduceSync(ctx, &kgo.Record{Topic: topic}).FirstErr())
	}
	client.Close()
	check(cluster.Close())
}
