//go:build processes

package recipes_test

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
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
	"github.com/kalda/kalda/test/zookeeper"
)

// TestRecipes runs package recipes_test on an ensemble of each kind: its own tests, which expire sessions and cut
// clients off, then sharing locks with Curator, then with the servers partitioned.
func TestRecipes(t *testing.T) {
	for _, k := range []string{launch.Kalda, launch.Apache} {
		t.Run(k, func(t *testing.T) {
			e := zookeeper.NewEnsemble(t, k, k, k)
			// syncLimit outlasts the sessions below, so a follower that is cut off answers reads after they expire.
			links := zookeeper.NewNetwork(t, e, "tickTime=500", "initLimit=20", "syncLimit=16")
			e.Serve()
			if err := e[0].Env.Run("", nil, "go", "test", "-count=1", "../../recipes", "-servers", strings.Join(e.Addresses(), ",")); err != nil {
				t.Error(err)
			}
			checkSharedLocksWithCurator(t, e)
			checkHolderInMinority(t, e, links, e.Without(e.Serve())[0])
			checkHolderInMinority(t, e, links, e.Serve())
		})
	}
}

func connectRecipes(t *testing.T, e zookeeper.Ensemble, timeout time.Duration) (context.Context, *recipes.Client) {
	ctx, cancel := context.WithTimeout(t.Context(), zookeeper.WaitLimit)
	t.Cleanup(cancel)
	client, err := recipes.Connect(ctx, recipes.Config{Servers: e.Addresses(), SessionTimeout: timeout})
	suite.Must(t, err)
	t.Cleanup(client.Close)
	return ctx, client
}

// checkHolderInMinority cuts a holder's server off. The holder must know before the majority grants the lock again.
func checkHolderInMinority(t *testing.T, e zookeeper.Ensemble, links *zookeeper.Network, isolated *zookeeper.Server) {
	minority, majority := zookeeper.Ensemble{isolated}, e.Without(isolated)
	ctx, holder := connectRecipes(t, minority, 3*time.Second)
	_, successor := connectRecipes(t, majority, 10*time.Minute) // It must outlast the election.
	first, err := holder.Lock(ctx, "/partition")
	suite.Must(t, err)
	links.Block(minority, majority)
	links.Block(majority, minority)
	second, err := successor.Lock(ctx, "/partition")
	suite.Must(t, err)
	if cause := context.Cause(first.Context()); !errors.Is(cause, recipes.ErrLost) || second.Token() <= first.Token() {
		t.Errorf("token %d was granted while the lease of token %d says %v", second.Token(), first.Token(), cause)
	}
	links.Heal()
	suite.Must(t, second.Release(ctx))
}

func checkSharedLocksWithCurator(t *testing.T, e zookeeper.Ensemble) {
	libs := e.Jars("curator")
	ctx, ours := connectRecipes(t, e, time.Minute)
	cmd := exec.CommandContext(ctx, "java", "-XX:TieredStopAtLevel=1", "-cp", libs+"/*", "../clients/java/CuratorLock.java",
		strings.Join(e.Addresses(), ","))
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	suite.Must(t, inErr, outErr, cmd.Start())
	defer func() { suite.Must(t, in.Close(), cmd.Wait()) }()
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
		suite.Must(t, err)
		curator("try "+c.theirs, "taken")
		suite.Must(t, lease.Release(ctx))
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
	suite.Must(t, readErr, err)
	curator("campaign", "ok")
	curator("acquire read", "ok")
	curator("leader", "kalda")
	suite.Must(t, leadership.Release(ctx))
	curator("await", "ok")
}
