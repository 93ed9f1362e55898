//go:build processes

package recipes_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/recipes"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
	"github.com/kalda/kalda/test/zookeeper"
)

// TestRecipes runs package recipes_test on an ensemble of each kind: its own tests, which expire sessions and cut
// clients off, then sharing each recipe with Curator, then with the servers partitioned.
func TestRecipes(t *testing.T) {
	for _, k := range []string{launch.Kalda, launch.Apache} {
		t.Run(k, func(t *testing.T) {
			e := zookeeper.NewEnsemble(t, k, k, k)
			// syncLimit outlasts the sessions below, so a follower that is cut off answers reads after they expire.
			links := zookeeper.NewNetwork(t, e, "tickTime=500", "initLimit=20", "syncLimit=16", saslProvider)
			for _, server := range e {
				server.Flags = loginFlags(t, digestLogins)
			}
			e.Serve()
			if err := e[0].Env.Run("", nil, "go", "test", "-count=1", "../../recipes", "-servers", strings.Join(e.Addresses(), ",")); err != nil {
				t.Error(err)
			}
			runCounter(t, e[0].Env, []string{"ZK_PASSWORD=secret"}, "-servers", e[0].Address(), "-user", "app")
			checkSharingWithCurator(t, e)
			checkHolderInMinority(t, e, links, e.Without(e.Serve())[0])
			checkHolderInMinority(t, e, links, e.Serve())
		})
		t.Run(k+"-kerberos", func(t *testing.T) { checkKerberos(t, k) })
	}
	t.Run("init", checkEnsembleOfInit)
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
