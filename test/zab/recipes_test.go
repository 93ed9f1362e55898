//go:build processes

package zab

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/recipes"
)

// TestRecipes runs package recipes on an ensemble of each kind: its own tests, which expire sessions and cut
// clients off, then beside Curator, then with the servers partitioned.
func TestRecipes(t *testing.T) {
	for _, k := range []kind{kalda, apache} {
		t.Run(string(k), func(t *testing.T) {
			e := newEnsemble(t, k, k, k)
			// syncLimit outlasts the sessions below, so a follower that is cut off answers reads after they expire.
			links := newNetwork(t, e, "tickTime=500", "initLimit=20", "syncLimit=16")
			e.serve()
			suite := exec.Command("go", "test", "-count=1", "../../recipes", "-servers", strings.Join(e.addrs(), ","))
			if out, err := suite.CombinedOutput(); err != nil {
				t.Errorf("%v\n%s", err, out)
			}
			checkBesideCurator(t, e)
			checkHolderInMinority(t, e, links, e.without(e.serve())[0])
			checkHolderInMinority(t, e, links, e.serve())
		})
	}
}

func connectRecipes(t *testing.T, e ensemble, timeout time.Duration) (context.Context, *recipes.Client) {
	ctx, cancel := context.WithTimeout(t.Context(), waitLimit)
	t.Cleanup(cancel)
	client, err := recipes.Connect(ctx, recipes.Config{Servers: e.addrs(), SessionTimeout: timeout})
	must(t, err)
	t.Cleanup(client.Close)
	return ctx, client
}

// checkHolderInMinority cuts a holder's server off. The holder must know before the majority grants the lock again.
func checkHolderInMinority(t *testing.T, e ensemble, links *network, isolated *server) {
	minority, majority := ensemble{isolated}, e.without(isolated)
	ctx, holder := connectRecipes(t, minority, 3*time.Second)
	_, successor := connectRecipes(t, majority, 10*time.Minute) // It must outlast the election.
	first, err := holder.Lock(ctx, "/partition")
	must(t, err)
	links.block(minority, majority)
	links.block(majority, minority)
	second, err := successor.Lock(ctx, "/partition")
	must(t, err)
	if cause := context.Cause(first.Context()); !errors.Is(cause, recipes.ErrLost) || second.Token() <= first.Token() {
		t.Errorf("token %d was granted while the lease of token %d says %v", second.Token(), first.Token(), cause)
	}
	links.heal()
	must(t, second.Release(ctx))
}

func checkBesideCurator(t *testing.T, e ensemble) {
	libs := jars(t, "curator")
	ctx, ours := connectRecipes(t, e, time.Minute)
	cmd := exec.CommandContext(ctx, "java", "-XX:TieredStopAtLevel=1", "-cp", libs+"/*", "../compat/java/CuratorLock.java",
		strings.Join(e.addrs(), ","))
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	must(t, inErr, outErr, cmd.Start())
	defer func() { must(t, in.Close(), cmd.Wait()) }()
	answers := bufio.NewScanner(out)
	curator := func(command, want string) {
		t.Helper()
		fmt.Fprintln(in, command)
		for answers.Scan() && !strings.HasPrefix(answers.Text(), "= ") {
		}
		if answers.Text() != "= "+want {
			t.Fatalf("Curator answers %q with %q, want %q", command, answers.Text(), want)
		}
	}
	for _, c := range []struct {
		theirs, path string
		lock         func(context.Context, string) (*recipes.Lease, error)
	}{{"mutex", "/mutex", ours.Lock}, {"write", "/rw", ours.ReadLock}, {"read", "/rw", ours.WriteLock}, {"write", "/rw", ours.WriteLock}} {
		lease, err := c.lock(ctx, c.path)
		must(t, err)
		curator("try "+c.theirs, "taken")
		must(t, lease.Release(ctx))
		curator("acquire "+c.theirs, "ok")
		brief, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		if _, err := c.lock(brief, c.path); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("locking while Curator holds its %s lock: %v", c.theirs, err)
		}
		cancel()
		curator("release "+c.theirs, "ok")
	}
	_, readErr := ours.ReadLock(ctx, "/rw")
	leadership, err := ours.Campaign(ctx, "/latch", recipes.Candidate{Data: []byte("kalda")})
	must(t, readErr, err)
	curator("campaign", "ok")
	curator("acquire read", "ok")
	curator("leader", "kalda")
	must(t, leadership.Release(ctx))
	curator("await", "ok")
}
