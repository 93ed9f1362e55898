package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/kalda/kalda/recipes"
)

var server = recipes.Config{Servers: []string{"127.0.0.1:2181"}, SessionTimeout: 40 * time.Second}

func useRecipes(ctx context.Context, _ []string) {
	report("connect to no servers", errorOf(recipes.Connect(ctx, recipes.Config{})))
	protected := server
	protected.Digest, protected.ACL = "owner:secret", zk.DigestACL(zk.PermAll, "owner", "secret")
	client, owner := must(recipes.Connect(ctx, server)), must(recipes.Connect(ctx, protected))
	defer owner.Close()

	first := must(client.Lock(ctx, "/app/lock"))
	report("try a held lock", errorOf(client.TryLock(ctx, "/app/lock")))
	report("release", first.Release(ctx))
	report("release again", first.Release(ctx))
	second := must(client.TryLock(ctx, "/app/lock"))
	fmt.Println("the token grows:", second.Token() > first.Token())
	must(client.ReadLock(ctx, "/app/shared"))
	report("a second reader", errorOf(client.ReadLock(ctx, "/app/shared")))
	report("lock a relative path", errorOf(client.Lock(ctx, "lock")))
	report("a barrier for one", client.Barrier(ctx, "/app/barrier", 1))

	must(client.Campaign(ctx, "/app/leader", recipes.Candidate{Data: []byte("host1")}))
	for leader, err := range client.WatchLeader(ctx, "/app/leader") {
		fmt.Printf("leader: %s\n", must(leader, err).Data)
		break
	}
	fmt.Printf("members of a missing group: %s\n", must(client.Members(ctx, "/app/group")))
	membership := must(client.Join(ctx, "/app/group", recipes.Member{Name: "a", Data: []byte("host1")}))
	fmt.Printf("members: %s\n", must(client.Members(ctx, "/app/group")))
	report("leave", membership.Leave(ctx))

	report("set a configuration", client.SetConfig(ctx, "/app/config", []byte("on")))
	for _, path := range []string{"/app/config", "/none"} {
		for value, err := range client.WatchConfig(ctx, path) {
			report(fmt.Sprintf("watch %s, which is %q", path, value), err)
			break
		}
	}

	check(owner.SetConfig(ctx, "/private/config", nil))
	report("set without the right", client.SetConfig(ctx, "/private/config", nil))
	report("lock without the right", errorOf(client.Lock(ctx, "/private/lock")))

	brief, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	report("take from an empty queue", errorOf(client.Take(brief, "/app/queue")))
	client.Close()
	<-second.Context().Done()
	report("a lease after close", context.Cause(second.Context()))
	report("lock after close", errorOf(client.Lock(ctx, "/app/lock")))
}

func put(ctx context.Context, args []string) {
	client := must(recipes.Connect(ctx, server))
	defer client.Close()
	check(client.Put(ctx, args[0], []byte("job")))
}

func take(ctx context.Context, args []string) {
	client := must(recipes.Connect(ctx, server))
	defer client.Close()
	item := must(client.Take(ctx, args[0]))
	report("acknowledge "+string(item.Data), item.Ack(ctx))
}

// fill stores a number of MiB in znodes of 128 KiB.
func fill(_ context.Context, args []string) {
	conn, _, err := zk.Connect(server.Servers, server.SessionTimeout)
	check(err)
	defer conn.Close()
	value := make([]byte, 128<<10)
	for i := range 8 * must(strconv.Atoi(args[0])) {
		if err := create(conn, fmt.Sprint("/value", i), value); err != nil {
			report("store", err)
			return
		}
	}
	report("store", nil)
}

// create tries several times, because an overloaded machine can cost the client its session.
func create(conn *zk.Conn, path string, value []byte) (err error) {
	for range 5 {
		_, err = conn.Create(path, value, 0, zk.WorldACL(zk.PermAll))
		if err == nil || errors.Is(err, zk.ErrNodeExists) {
			return nil
		}
	}
	return err
}
