//go:build processes

package recipes_test

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/kalda/kalda/recipes"
	"github.com/kalda/kalda/test/suite"
	"github.com/kalda/kalda/test/zookeeper"
)

// pair is one of our clients and one of Curator's, below a chroot that admits only their SASL user.
type pair struct {
	*testing.T
	ctx      context.Context
	ours     *recipes.Client
	commands io.Writer
	answers  *bufio.Scanner
}

// checkSharingWithCurator begins each recipe on both sides, kills ZooKeeper's leader, and finishes them.
func checkSharingWithCurator(t *testing.T, e zookeeper.Ensemble) {
	libs, connectString := e.Jars("curator"), strings.Join(e.Addresses(), ",")+"/shared/team"
	ctx, cancel := context.WithTimeout(t.Context(), 3*zookeeper.WaitLimit)
	defer cancel()
	ours, err := recipes.Connect(ctx, recipes.Config{
		Servers: []string{connectString}, SessionTimeout: 2 * time.Minute,
		SASL: recipes.DigestMD5{User: "app", Password: "secret"},
		ACL:  []zk.ACL{{Perms: zk.PermAll, Scheme: "sasl", ID: "app"}},
	})
	suite.Must(t, err)
	defer ours.Close()
	_, stranger := connectRecipes(t, e, time.Minute)
	if _, err := stranger.Lock(ctx, "/shared/team/mutex"); !errors.Is(err, zk.ErrNoAuth) {
		t.Fatalf("locking without a login: %v", err)
	}

	args := []string{"-XX:TieredStopAtLevel=1", "-cp", libs + "/*", "../clients/java/CuratorPeer.java", connectString}
	cmd := exec.CommandContext(ctx, "java", append(strings.Fields(e[0].Flags), args...)...)
	cmd.Stderr = t.Output()
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	suite.Must(t, inErr, outErr, cmd.Start())
	defer func() { suite.Must(t, in.Close(), cmd.Wait()) }()

	p := pair{t, ctx, ours, in, bufio.NewScanner(out)}
	p.checkLocksExclude()
	finishers := []func(){p.locks(), p.semaphore(), p.election(), p.queue(), p.group(), p.tree(), p.barrier(), p.counter()}
	leader := e.Serve()
	leader.Shutdown(syscall.SIGKILL)
	e.Without(leader).Serve()
	for _, finish := range slices.Backward(finishers) {
		finish()
	}
}

func (p pair) ask(command string) string {
	p.Helper()
	fmt.Fprintln(p.commands, command)
	for p.answers.Scan() {
		if answer, ok := strings.CutPrefix(p.answers.Text(), "= "); ok {
			return answer
		}
	}
	p.Fatalf("Curator has ended during %q", command)
	return ""
}

func (p pair) curator(command, want string) {
	p.Helper()
	if got := p.ask(command); got != want {
		p.Fatalf("Curator answers %q with %q, want %q", command, got, want)
	}
}

// awaitCurator repeats a command until it gets that answer, or the deadline ends Curator.
func (p pair) awaitCurator(command, want string) {
	p.Helper()
	for p.ask(command) != want {
		time.Sleep(50 * time.Millisecond)
	}
}

func (p pair) held(lease *recipes.Lease, err error) *recipes.Lease {
	p.Helper()
	suite.Must(p, err)
	return lease
}

type lockFunc func(context.Context, string) (*recipes.Lease, error)

func (p pair) wantTaken(lock lockFunc, path string) {
	p.Helper()
	brief, cancel := context.WithTimeout(p.ctx, 500*time.Millisecond)
	defer cancel()
	if _, err := lock(brief, path); !errors.Is(err, context.DeadlineExceeded) {
		p.Fatalf("acquiring %s while Curator holds it: %v", path, err)
	}
}

// follow returns a function that waits until the watch yields a value with that description.
func follow[T any](p pair, watch iter.Seq2[T, error], describe func(T) string) func(want string) {
	next, stop := iter.Pull2(watch)
	p.Cleanup(stop)
	return func(want string) {
		p.Helper()
		for {
			value, err, _ := next()
			suite.Must(p, err)
			if describe(value) == want {
				return
			}
		}
	}
}

func (p pair) checkLocksExclude() {
	for _, c := range []struct {
		theirs, path string
		lock         lockFunc
	}{{"mutex", "/mutex", p.ours.Lock}, {"write", "/rw", p.ours.ReadLock}, {"read", "/rw", p.ours.WriteLock}, {"write", "/rw", p.ours.WriteLock}} {
		lease := p.held(c.lock(p.ctx, c.path))
		p.curator("try "+c.theirs, "taken")
		suite.Must(p, lease.Release(p.ctx))
		p.curator("acquire "+c.theirs, "ok")
		p.wantTaken(c.lock, c.path)
		p.curator("release "+c.theirs, "ok")
	}
}

func (p pair) locks() (finish func()) {
	mutex, read := p.held(p.ours.Lock(p.ctx, "/mutex")), p.held(p.ours.ReadLock(p.ctx, "/rw"))
	p.curator("acquire read", "ok")
	return func() {
		p.curator("try mutex", "taken")
		suite.Must(p, mutex.Release(p.ctx), read.Release(p.ctx))
		p.curator("acquire mutex", "ok")
		p.wantTaken(p.ours.WriteLock, "/rw")
		p.curator("release read", "ok")
		p.held(p.ours.WriteLock(p.ctx, "/rw"))
	}
}

func (p pair) semaphore() (finish func()) {
	acquire := func(ctx context.Context, path string) (*recipes.Lease, error) { return p.ours.Acquire(ctx, path, 2) }
	lease := p.held(acquire(p.ctx, "/semaphore"))
	p.curator("lease", "ok")
	return func() {
		p.curator("try-lease", "taken")
		p.wantTaken(acquire, "/semaphore")
		p.curator("return-lease", "ok")
		p.held(acquire(p.ctx, "/semaphore"))
		suite.Must(p, lease.Release(p.ctx))
		p.curator("lease", "ok")
	}
}

func (p pair) election() (finish func()) {
	leadership := p.held(p.ours.Campaign(p.ctx, "/latch", recipes.Candidate{Data: []byte("kalda")}))
	p.curator("campaign", "ok")
	await := follow(p, p.ours.WatchLeader(p.ctx, "/latch"), func(leader *recipes.Member) string {
		return string(cmp.Or(leader, new(recipes.Member)).Data)
	})
	await("kalda")
	return func() {
		p.curator("leader", "kalda")
		suite.Must(p, leadership.Release(p.ctx))
		p.curator("await", "ok")
		await("curator")
	}
}

func (p pair) queue() (finish func()) {
	p.curator("offer first", "ok")
	suite.Must(p, p.ours.Offer(p.ctx, "/queue", []byte("second")))
	item, err := p.ours.Take(p.ctx, "/queue")
	if err != nil || string(item.Data) != "first" {
		p.Fatalf("took %v: %v", item, err)
	}
	return func() {
		p.curator("take", "second") // It skips the claimed item.
		suite.Must(p, item.Release(p.ctx))
		p.curator("take", "first")
		p.curator("offer third", "ok")
		item, err := p.ours.Take(p.ctx, "/queue")
		suite.Must(p, err)
		suite.Must(p, item.Ack(p.ctx))
	}
}

func (p pair) group() (finish func()) {
	membership, err := p.ours.Join(p.ctx, "/group", recipes.Member{Name: "kalda", Data: []byte("here")})
	suite.Must(p, err)
	p.curator("join", "ok")
	p.awaitCurator("member kalda", "here")
	await := follow(p, p.ours.WatchMembers(p.ctx, "/group"), func(all []recipes.Member) string { return fmt.Sprintf("%s", all) })
	await("[{curator old} {kalda here}]")
	return func() {
		p.curator("announce new", "ok")
		await("[{curator new} {kalda here}]")
		suite.Must(p, membership.Leave(p.ctx))
		p.awaitCurator("member kalda", "none")
	}
}

func (p pair) tree() (finish func()) {
	const theirs = "/tree/a/theirs"
	awaitTree := follow(p, p.ours.WatchTree(p.ctx, "/tree"), func(tree map[string]recipes.Znode) string { return string(tree[theirs].Data) })
	awaitConfig := follow(p, p.ours.WatchConfig(p.ctx, theirs), func(data []byte) string { return string(data) })
	p.curator("watch", "ok")
	exchange := func(value string) {
		suite.Must(p, p.ours.SetConfig(p.ctx, "/tree/b/ours", []byte(value)))
		p.awaitCurator("cached /tree/b/ours", value)
		p.curator("set "+theirs+" "+value, "ok")
		awaitTree(value)
		awaitConfig(value)
	}
	exchange("old")
	return func() { exchange("new") }
}

// barrier has our party wait to enter through the leader's death. Curator's would fail: it gives up on any
// lost connection.
func (p pair) barrier() (finish func()) {
	working, left := make(chan bool, 1), make(chan error, 1)
	go func() {
		left <- p.ours.DoubleBarrier(p.ctx, "/barrier", 2, func() error {
			working <- true
			return nil
		})
	}()
	follow(p, p.ours.WatchMembers(p.ctx, "/barrier"), func(all []recipes.Member) string { return fmt.Sprint(len(all)) })("1")
	return func() {
		enteredAlone := len(working) > 0
		p.curator("enter", "ok")
		time.Sleep(500 * time.Millisecond)
		leftAlone := len(left) > 0
		p.curator("leave", "ok")
		if err := <-left; err != nil || enteredAlone || leftAlone || len(working) == 0 {
			p.Errorf("entered alone: %v; left alone: %v; %v", enteredAlone, leftAlone, err)
		}
	}
}

// counter keeps adding through the leader's death. Curator adds before and after it, since it may add twice.
func (p pair) counter() (finish func()) {
	var added atomic.Int64
	var stop atomic.Bool
	result := make(chan error, 1)
	go func() {
		var err error
		for ; err == nil && !stop.Load(); time.Sleep(10 * time.Millisecond) {
			_, err = p.ours.Add(p.ctx, "/counter", 1)
			added.Add(1)
		}
		result <- err
	}()
	incrementTheirs := func() {
		for range 10 {
			p.curator("increment", "ok")
			added.Add(1)
		}
	}
	incrementTheirs()
	return func() {
		p.ask("count") // Curator has reconnected.
		incrementTheirs()
		stop.Store(true)
		suite.Must(p, <-result)
		if count, err := p.ours.Count(p.ctx, "/counter"); count != added.Load() {
			p.Fatalf("the counter is %d after %d additions: %v", count, added.Load(), err)
		}
		p.awaitCurator("count", fmt.Sprint(added.Load()))
	}
}
