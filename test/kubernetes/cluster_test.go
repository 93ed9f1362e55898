//go:build processes

package kubernetes

import (
	"errors"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/test/containers/engine"
	"github.com/kalda/kalda/test/kubernetes/standin"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// A scenario has the values of the file with its name in the chart's folder ci, or else the defaults.
var scenarios = map[string]func(*release){
	"secure":             testFaultsUnderLoad,
	"default":            testScaling,
	"single":             testSingleNode,
	"dedicated":          testDedicatedControllers,
	"zookeeper":          testZooKeeper,
	"zookeeper-secure":   testSecureZooKeeper,
	"pairs":              testPairsOnAPIServer,
	"changes":            testChanges,
	"apply":              testApply,
	"rollout":            testRollout,
	"unverified":         testUnverifiedNames,
	"previous":           testPreviousRelease,
	"previous-zookeeper": testPreviousEnsemble,
	"static-voters":      testStaticVoters,
}

// oldImages names the release whose image a scenario needs.
var oldImages = map[string]string{
	"previous":           launch.PreviousRelease,
	"previous-zookeeper": launch.PreviousRelease,
	"static-voters":      staticVotersRelease,
}

const image = "kalda:test"

func selectScenarios() []string {
	switch {
	case *suite.Only != "":
		return strings.Split(*suite.Only, ",")
	case testing.Short():
		return []string{"single"}
	}
	return slices.Sorted(maps.Keys(scenarios))
}

func TestCluster(t *testing.T) {
	e := suite.New(t)
	usePrograms(e)
	if *suite.Kubeconfig == "" {
		binaries := map[string]string{image: e.Kalda}
		for _, name := range selectScenarios() {
			if version := oldImages[name]; version != "" {
				_, binary, err := e.Release(version)
				suite.Must(t, err)
				binaries["kalda:"+version] = binary
			}
		}
		engine.Run(e, func(d *engine.Engine) { repeatOnStandIns(e, d, binaries) })
		return
	}
	if !strings.Contains(path.Base(*suite.Image), ":") {
		t.Fatal("-kubeconfig needs -image REPOSITORY:TAG, which that cluster can pull")
	}
	if !filepath.IsAbs(*suite.Kubeconfig) {
		t.Fatal("-kubeconfig needs an absolute path")
	}
	readFile(t, *suite.Kubeconfig)
	for _, name := range selectScenarios() {
		t.Run(name, func(t *testing.T) {
			if scenarios[name] == nil {
				t.Fatal("there is no such scenario")
			}
			t.Parallel() // They mostly wait.
			scenarios[name](newRelease(t, name))
		})
	}
}

func repeatOnStandIns(e *suite.Env, d *engine.Engine, binaries map[string]string) {
	dnsCache := 30 * time.Second
	if testing.Short() {
		dnsCache = time.Second
	}
	built := make(chan error, 1)
	go func() {
		var err error
		for tag, binary := range binaries {
			err = errors.Join(err, d.BuildImage(tag, binary))
		}
		built <- err
	}()
	kubeconfig := standin.Start(e, d, dnsCache)
	suite.Must(e.T, <-built)
	args := slices.Concat(os.Args, []string{"-kubeconfig", kubeconfig, "-image", image, "-test.parallel=6"})
	suite.Must(e.T, launch.Command(e.Ctx, "", nil, e.Out, args...).Run())
}
