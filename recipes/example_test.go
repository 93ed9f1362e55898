package recipes_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"sync"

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
