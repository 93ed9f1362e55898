// Command program uses Kalda's libraries as an application does, and prints what they return. It is built
// against each release, so it may use only what 0.2.0 exports.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/go-zookeeper/zk"

	"github.com/kalda/kalda/embed"
	"github.com/kalda/kalda/raft"
	"github.com/kalda/kalda/recipes"
)

var commands = map[string]func(ctx context.Context, args []string){
	"embed": useEmbed, "raft": useRaft, "propose": propose, "recipes": useRecipes, "put": put, "take": take, "fill": fill,
	"member": runDistantMember,
}

func main() {
	if len(os.Args) < 2 || commands[os.Args[1]] == nil {
		log.Fatal("usage: program embed | raft | propose COMMAND... | member ID | recipes | put QUEUE | take QUEUE | fill MIB")
	}
	commands[os.Args[1]](context.Background(), os.Args[2:])
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func errorOf[T any](_ T, err error) error { return err }

var sentinels = []struct {
	name string
	err  error
}{
	{"context.DeadlineExceeded", context.DeadlineExceeded},
	{"embed.ErrClosed", embed.ErrClosed},
	{"raft.ErrClosed", raft.ErrClosed},
	{"raft.ErrTooLarge", raft.ErrTooLarge},
	{"raft.ErrWrongCluster", raft.ErrWrongCluster},
	{"recipes.ErrClosed", recipes.ErrClosed},
	{"recipes.ErrLocked", recipes.ErrLocked},
	{"recipes.ErrLost", recipes.ErrLost},
	{"zk.ErrNoAuth", zk.ErrNoAuth},
}

// report prints what a program can learn from an error with errors.Is. The error's text may change.
func report(action string, err error) {
	result := "ok"
	if err != nil {
		result = "error"
	}
	for _, sentinel := range sentinels {
		if errors.Is(err, sentinel.err) {
			result += " " + sentinel.name
		}
	}
	fmt.Printf("%s: %s\n", action, result)
}
