//go:build processes

package clients

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/kalda/kalda/test/suite"
)

func zooKeeperAddress(e *suite.Env) string {
	if *suite.Bootstrap != "" {
		return *suite.Bootstrap
	}
	// The tests of go-zookeeper expect short ticks and the super user.
	z, err := e.SingleZooKeeper("server", *suite.Node, "tickTime=500", suite.ZooKeeperSuperUser)
	suite.Must(e.T, err, z.Start())
	e.T.Cleanup(func() { suite.Must(e.T, z.Stop(syscall.SIGTERM)) })
	return z.Address()
}

func TestZooKeeperJava(t *testing.T)  { runZooKeeperJava(suite.New(t), "ZooClient.java") }
func TestCuratorRecipes(t *testing.T) { runZooKeeperJava(suite.New(t), "Recipes.java") }

func runZooKeeperJava(e *suite.Env, source string) {
	libs, err := e.Jars("curator")
	suite.Must(e.T, err)
	runScript(e, "java", []string{"LIBS=" + libs}, e.ApacheScript(), "run", source, zooKeeperAddress(e))
}

func TestKazoo(t *testing.T) {
	e := suite.New(t)
	runPython(e, "kazoo_suite.py", "BOOTSTRAP=", "ZOOKEEPER="+zooKeeperAddress(e))
}

func TestZooKeeperNode(t *testing.T) {
	e := suite.New(t)
	runNode(e, "zookeeper-node", "ZOOKEEPER="+zooKeeperAddress(e))
}

func TestZooKeeperC(t *testing.T) {
	e := suite.New(t)
	binary := filepath.Join(e.Work, "smoke")
	suite.Must(t, e.Run(e.Path("clients/zookeeper-c"), nil,
		"gcc", "-DTHREADED", "-O1", "-Wall", "-o", binary, "smoke.c", "-lzookeeper_mt", "-lpthread"))
	runScript(e, "zookeeper-c", nil, binary, zooKeeperAddress(e))
}

// gozkSkipped need several servers.
const gozkSkipped = "^(TestIntegration_NoQuorum|TestIntegration_IncrementalReconfig|TestIntegration_Reconfig)$"

const gozkModule = "github.com/go-zookeeper/zk@v1.0.4"

// TestGoZooKeeper runs the integration tests of go-zookeeper/zk's own release. They start servers with
// zkServer.sh, in whose place zkforward forwards their ports to the server under test.
func TestGoZooKeeper(t *testing.T) {
	e := suite.New(t)
	source, errSource := gozkSource(e)
	forward, err := e.BuildGoClient("zkforward")
	suite.Must(t, errSource, err, os.Symlink(forward, filepath.Join(e.Work, "zkServer.sh")))
	env := []string{"ZOOKEEPER_BIN_PATH=" + e.Work, "ZK_VERSION=3.9.5", "ZOOKEEPER=" + zooKeeperAddress(e), "GOFLAGS=-mod=mod"}
	out, err := e.Output(source, env,
		"go", "test", "-vet=off", "-v", "-count=1", "-timeout=900s", "-run=^TestIntegration", "-skip="+gozkSkipped, ".")
	passed := regexp.MustCompile(`(?m)^--- PASS.*`).FindAllString(out, -1)
	if suite.Must(t, err); len(passed) == 0 {
		t.Errorf("no test passed:\n%s", out)
	}
	fmt.Fprintln(e.Out, strings.Join(passed, "\n"))
}

// gozkSource returns a copy of the released module, in which the parser of srvr also accepts the versions and
// dates of current releases.
func gozkSource(e *suite.Env) (string, error) {
	cmd := exec.CommandContext(e.Ctx, "go", "mod", "download", "-json", gozkModule)
	cmd.Dir = e.Work
	text, err := cmd.Output()
	if err != nil {
		return "", err
	}
	var module struct{ Dir string }
	if err := json.Unmarshal(text, &module); err != nil {
		return "", err
	}
	to := filepath.Join(e.Work, "gozk")
	if err := os.CopyFS(to, os.DirFS(module.Dir)); err != nil {
		return "", err
	}
	return to, e.Run(to, nil, "sed", "-i", "-e", `s#A-Za-z0-9\\.\\-]+), built on (\\d\\d/\\d\\d/\\d\\d\\d\\d #^,]+), built on ([-/0-9]+ #`,
		"-e", `s#buildTime, err := time.Parse.*#buildTime, err := time.Now(), error(nil)#`, "flw.go")
}
