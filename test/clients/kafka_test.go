//go:build processes

package clients

import (
	"context"
	"syscall"
	"testing"
	"time"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// runScript runs a client's own checks in a subfolder of this one.
func runScript(e *suite.Env, folder string, env []string, args ...string) {
	ctx, cancel := context.WithTimeout(e.Ctx, 15*time.Minute)
	defer cancel()
	suite.Must(e.T, e.Script(ctx, e.Path("clients/"+folder), env, args...))
}

func runPython(e *suite.Env, script string, env ...string) {
	python, err := e.Python()
	suite.Must(e.T, err)
	runScript(e, "python", env, python, "-B", "-W", "ignore", script)
}

// runNode runs suite.js of a folder, with the packages of its package.json.
func runNode(e *suite.Env, folder string, env ...string) {
	modules, err := e.NodeModules(folder)
	suite.Must(e.T, err)
	runScript(e, folder, append(env, "NODE_PATH="+modules), "node", "suite.js")
}

// noAutoCreation is for clients that check that a deleted topic is gone. A consumer's last Metadata request can
// wait behind its Fetch, which the deletion ends. That request would then create the topic again, as it does on
// Apache Kafka.
const noAutoCreation = "auto.create.topics.enable=false\n"

// withKafka returns the test's Env and the address of -bootstrap, or else of a new node with these settings.
func withKafka(t *testing.T, settings string) (e *suite.Env, address string) {
	if e = suite.New(t); *suite.Bootstrap != "" {
		return e, *suite.Bootstrap
	}
	n, err := e.SingleKafka("node", *suite.Node, settings)
	suite.Must(t, err, n.Start())
	t.Cleanup(func() { suite.Must(t, n.Stop(syscall.SIGTERM)) })
	return e, n.Address()
}

func TestJavaSmoke(t *testing.T) { runJavaTools(t, "smoke") }
func TestJavaTools(t *testing.T) { runJavaTools(t, "") }

func runJavaTools(t *testing.T, mode string) {
	e, address := withKafka(t, "")
	libs, err := e.Jars(launch.LatestKafka)
	suite.Must(t, err)
	runScript(e, "java", []string{"LIBS=" + libs, "BOOTSTRAP=" + address}, "./tools.sh", mode)
}

func TestJavaClients(t *testing.T) { runJavaClass(t, "Clients") }
func TestJavaGroups(t *testing.T)  { runJavaClass(t, "Groups") }
func TestJavaShare(t *testing.T)   { runJavaClass(t, "Shares") }

func runJavaClass(t *testing.T, class string) { runJava(t, launch.LatestKafka, "java", class) }

// runJava runs a subclass of Checks with the named jars. Its arguments are the node's address and args.
func runJava(t *testing.T, jars, folder, class string, args ...string) {
	settings := ""
	if class == "Clients" {
		settings = noAutoCreation
	}
	e, address := withKafka(t, settings)
	env, err := e.CompileJava(jars, "java/Checks.java", "java/NumberTopic.java", folder+"/"+class+".java")
	suite.Must(t, err)
	runScript(e, folder, env, append([]string{e.ApacheScript(), "run", class, address}, args...)...)
}

func TestSpring(t *testing.T) { runJava(t, "spring", "spring", "SpringKafka") }

// The sink's strategy for naming transactions also decides how it finds those to abort after a restore.
func TestFlink(t *testing.T) {
	for _, naming := range []string{"INCREMENTING", "POOLING"} {
		t.Run(naming, func(t *testing.T) { runJava(t, "flink", "flink", "FlinkRestore", naming, t.TempDir()) })
	}
}

func TestKcat(t *testing.T) {
	e, address := withKafka(t, "")
	runScript(e, "kcat", []string{"BOOTSTRAP=" + address}, "./suite.sh")
}

func TestKafkaPython(t *testing.T) {
	e, address := withKafka(t, noAutoCreation)
	runPython(e, "kafka_python_suite.py", "BOOTSTRAP="+address)
}

func TestConfluent(t *testing.T) {
	e, address := withKafka(t, noAutoCreation)
	runPython(e, "confluent_suite.py", "BOOTSTRAP="+address)
}

func TestKafkaJS(t *testing.T) {
	e, address := withKafka(t, noAutoCreation)
	runNode(e, "kafkajs", "BOOTSTRAP="+address, "KAFKAJS_NO_PARTITIONER_WARNING=1")
}

func TestSarama(t *testing.T)  { runGoClient(t, "sarama") }
func TestFranzGo(t *testing.T) { runGoClient(t, "franz") }

func runGoClient(t *testing.T, name string) {
	e, address := withKafka(t, noAutoCreation)
	binary, err := e.BuildGoClient(name)
	suite.Must(t, err)
	runScript(e, "go", []string{"BOOTSTRAP=" + address}, binary)
}
