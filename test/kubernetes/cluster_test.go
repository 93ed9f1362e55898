//go:build processes

package kubernetes

import (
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

// scenarios are named after their files in the chart's folder ci.
var scenarios = map[string]func(*release){
	"secure":           testFaultsUnderLoad,
	"default":          testScaling,
	"single":           testSingleNode,
	"dedicated":        testDedicatedControllers,
	"zookeeper":        testZooKeeper,
	"zookeeper-secure": testSecureZooKeeper,
}

func TestCluster(t *testing.T) {
	e := suite.New(t)
	usePrograms(e)
	if *suite.Kubeconfig == "" {
		engine.Run(e, func(d *engine.Engine) { repeatOnStandIns(e, d) })
		return
	}
	if !strings.Contains(path.Base(*suite.Image), ":") {
		t.Fatal("-kubeconfig needs -image REPOSITORY:TAG, which that cluster can pull")
	}
	if !filepath.IsAbs(*suite.Kubeconfig) {
		t.Fatal("-kubeconfig needs an absolute path")
	}
	readFile(t, *suite.Kubeconfig)
	names := slices.Sorted(maps.Keys(scenarios))
	if *suite.Only != "" {
		names = strings.Split(*suite.Only, ",")
	} else if testing.Short() {
		names = []string{"single"}
	}
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			if scenarios[name] == nil {
				t.Fatal("there is no such scenario")
			}
			t.Parallel() // They mostly wait.
			scenarios[name](newRelease(t, name))
		})
	}
}

func repeatOnStandIns(e *suite.Env, d *engine.Engine) {
	const image = "kalda:test"
	dnsCache := 30 * time.Second
	if testing.Short() {
		dnsCache = time.Second
	}
	built := make(chan error, 1)
	go func() { built <- d.BuildImage(image, e.Kalda) }()
	kubeconfig := standin.Start(e, d, dnsCache)
	suite.Must(e.T, <-built)
	args := slices.Concat(os.Args, []string{"-kubeconfig", kubeconfig, "-image", image, "-test.parallel=6"})
	suite.Must(e.T, launch.Command(e.Ctx, "", nil, e.Out, args...).Run())
}
