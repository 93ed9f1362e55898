package recipes_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/kalda/kalda/embed"
	"github.com/kalda/kalda/recipes"
)

// The other examples connect in the same way.
func Example() {
	ctx := context.Background()
	zoo, err := embed.StartZooKeeper(ctx) // or any other ZooKeeper
	if err != nil {
		log.Fatal(err)
	}
	defer zoo.Close()
	client, err := recipes.Connect(ctx, recipes.Config{Servers: zoo.Addrs()})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	lease, err := client.Lock(ctx, "/locks/invoices")
	if err != nil {
		log.Fatal(err)
	}
	defer lease.Release(ctx)
	// Work under lease.Context(), and send lease.Token() with each write.
	_, err = client.TryLock(ctx, "/locks/invoices")
	fmt.Println("others must wait:", errors.Is(err, recipes.ErrLocked))
	// Output: others must wait: true
}

func connect() (context.Context, *recipes.Client) {
	client, err := recipes.Connect(context.Background(), recipes.Config{Servers: servers})
	check(err)
	return context.Background(), client
}

func ExampleClient_Campaign() {
	ctx, client := connect()
	defer client.Close()
	lease, err := client.Campaign(ctx, "/scheduler", recipes.Candidate{Data: []byte("host-a:8000")})
	check(err)
	defer lease.Release(ctx) // Lead until lease.Context() ends.

	for leader, err := range client.WatchLeader(ctx, "/scheduler") {
		if check(err); leader != nil {
			fmt.Printf("%s leads\n", leader.Data)
			break
		}
	}
	// Output: host-a:8000 leads
}

func ExampleClient_Barrier() {
	ctx, client := connect()
	defer client.Close()
	var workers sync.WaitGroup
	for range 2 {
		workers.Go(func() {
			fmt.Println("map")
			check(client.Barrier(ctx, "/job/mapped", 2))
			fmt.Println("reduce")
		})
	}
	workers.Wait()
	// Output:
	// map
	// map
	// reduce
	// reduce
}

func ExampleClient_Take() {
	ctx, client := connect()
	defer client.Close()
	check(client.Put(ctx, "/tasks", []byte("resize photo 7")))

	item, err := client.Take(ctx, "/tasks")
	check(err)
	defer item.Release(ctx) // Without Ack, this returns the item to the queue.
	fmt.Println(string(item.Data))
	check(item.Ack(ctx))
	// Output: resize photo 7
}

func ExampleClient_Join() {
	ctx, client := connect()
	defer client.Close()
	membership, err := client.Join(ctx, "/services/search", recipes.Member{Name: "search-1", Data: []byte("host-a:8000")})
	check(err)
	defer membership.Leave(ctx)

	instances, err := client.Members(ctx, "/services/search")
	check(err)
	for _, instance := range instances {
		fmt.Printf("%s is at %s\n", instance.Name, instance.Data)
	}
	// Output: search-1 is at host-a:8000
}

func ExampleClient_WatchConfig() {
	ctx, client := connect()
	defer client.Close()
	check(client.SetConfig(ctx, "/settings/log-level", []byte("info")))
	for level, err := range client.WatchConfig(ctx, "/settings/log-level") {
		check(err)
		if fmt.Println(string(level)); string(level) == "debug" {
			break
		}
		check(client.SetConfig(ctx, "/settings/log-level", []byte("debug")))
	}
	// Output:
	// info
	// debug
}

func ExampleConnect_chrootAndLogger() {
	ctx := context.Background()
	team, err := recipes.Connect(ctx, recipes.Config{
		Servers: []string{servers[0] + "/team"},
		Logger:  slog.Default(),
	})
	check(err)
	defer team.Close()
	check(team.SetConfig(ctx, "/region", []byte("north")))

	_, outsider := connect()
	defer outsider.Close()
	region, err := outsider.Get(ctx, "/team/region")
	check(err)
	fmt.Println(string(region.Data))
	// Output: north
}

func ExampleClient_Set() {
	ctx, client := connect()
	defer client.Close()
	_, err := client.Create(ctx, "/owner", []byte("nobody"), recipes.Persistent)
	check(err)
	owner, err := client.Get(ctx, "/owner")
	check(err)

	stat, err := client.Set(ctx, "/owner", []byte("ann"), owner.Stat.Version)
	check(err)
	_, err = client.Set(ctx, "/owner", []byte("bob"), owner.Stat.Version)
	fmt.Println("bob is too late:", errors.Is(err, zk.ErrBadVersion))
	check(client.Delete(ctx, "/owner", stat.Version))
	// Output: bob is too late: true
}

func ExampleClient_Multi() {
	ctx, client := connect()
	defer client.Close()
	check(client.SetConfig(ctx, "/order-7/open", nil))
	_, err := client.Multi(ctx,
		recipes.DeleteOp("/order-7/open", recipes.AnyVersion),
		recipes.CreateOp("/order-7/paid", nil, recipes.Persistent),
	)
	check(err)
	states, err := client.Children(ctx, "/order-7")
	check(err)
	fmt.Println(states)
	// Output: [paid]
}

func ExampleClient_WatchTree() {
	ctx, client := connect()
	defer client.Close()
	check(client.SetConfig(ctx, "/routes/eu/search", []byte("host-a")))
	for routes, err := range client.WatchTree(ctx, "/routes") {
		check(err)
		host := string(routes["/routes/eu/search"].Data)
		fmt.Println(len(routes), "znodes; search is on", host)
		if host == "host-b" {
			break
		}
		check(client.SetConfig(ctx, "/routes/eu/search", []byte("host-b")))
	}
	// Output:
	// 3 znodes; search is on host-a
	// 3 znodes; search is on host-b
}

func ExampleClient_Acquire() {
	ctx, client := connect()
	defer client.Close()
	for range 2 {
		lease, err := client.Acquire(ctx, "/exports", 2)
		check(err)
		defer lease.Release(ctx)
	}
	brief, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	_, err := client.Acquire(brief, "/exports", 2)
	fmt.Println("a third must wait:", errors.Is(err, context.DeadlineExceeded))
	// Output: a third must wait: true
}

func ExampleClient_Add() {
	ctx, client := connect()
	defer client.Close()
	last, err := client.Add(ctx, "/invoice-numbers", 100)
	check(err)
	fmt.Println("reserved", last-99, "to", last)
	// Output: reserved 1 to 100
}

func ExampleClient_DoubleBarrier() {
	ctx, client := connect()
	defer client.Close()
	var workers sync.WaitGroup
	for range 2 {
		workers.Go(func() {
			check(client.DoubleBarrier(ctx, "/job-8", 2, func() error {
				fmt.Println("work")
				return nil
			}))
			fmt.Println("done")
		})
	}
	workers.Wait()
	// Output:
	// work
	// work
	// done
	// done
}

func ExampleClient_Offer() {
	ctx, client := connect()
	defer client.Close()
	// In Java: new SimpleDistributedQueue(curator, "/mail/items").take()
	check(client.Offer(ctx, "/mail", []byte("welcome")))
	names, err := client.Children(ctx, "/mail/items")
	check(err)
	fmt.Println(names)
	// Output: [qn-0000000000]
}

// examples/counter also shows Kerberos and client certificates.
func ExampleDigestMD5() {
	ctx := context.Background()
	zoo, err := embed.StartZooKeeper(ctx, embed.TLS(), embed.User("shop", "secret"))
	check(err)
	defer zoo.Close()
	settings, err := zoo.ClientSettings("shop")
	check(err)

	client, err := recipes.Connect(ctx, recipes.Config{
		Servers: zoo.Addrs(),
		TLS:     settings.TLS,
		SASL:    recipes.DigestMD5{User: "shop", Password: "secret"},
		ACL:     zk.AuthACL(zk.PermAll), // Only this user may use the new znodes.
	})
	check(err)
	defer client.Close()
	fmt.Println(client.Add(ctx, "/logins", 1))
	// Output: 1 <nil>
}
