//go:build processes

package failover

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// library is a client library, and the command of its program.
type library struct {
	name             string
	modes, env, args []string
}

func buildLibraries(e *suite.Env) ([]library, error) {
	oldJava, errOld := e.CompileJava("kafka-2.8", "java/Consumers.java")
	newJava, errNew := e.CompileJava("kafka-4.4", "java/Consumers.java")
	python, errPython := e.Python()
	modules, errNode := e.NodeModules("kafkajs")
	sarama, errGo := e.BuildGoClient("saramaconsumers")
	both := []string{"assign", "subscribe"}
	java := []string{e.ApacheScript(), "run", "Consumers"}
	script := e.Path("clients/python/consumers.py")
	node := []string{"node", e.Path("clients/kafkajs/consumers.js")}
	return []library{
		{"java2.8", both, oldJava, java},
		{"java4.4", both, newJava, java},
		{"librdkafka", both, nil, []string{python, script, "librdkafka"}},
		{"aiokafka", both, nil, []string{python, script, "aiokafka"}},
		{"kafkajs", []string{"subscribe"}, []string{"NODE_PATH=" + modules}, node},
		{"sarama", both, nil, []string{sarama}},
	}, errors.Join(errOld, errNew, errPython, errNode, errGo)
}

// program is the running program of a library.
type program struct {
	library
	process   *launch.Process
	input     *os.File
	parsed    int                  // bytes of its output
	consumers map[string]*consumer // those that have started, by group
}

func startProgram(e *suite.Env, l library, bootstrap string) (*program, error) {
	stdin, input, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer stdin.Close()
	p := &program{library: l, process: e.NewProcess(l.name), input: input, consumers: map[string]*consumer{}}
	p.process.Stdin = stdin
	e.T.Cleanup(func() {
		if p.process.Running() {
			suite.Must(e.T, p.process.Kill())
		}
		input.Close()
	})
	env := []string{"BOOTSTRAP=" + bootstrap, "TOPIC=" + topic, fmt.Sprint("PARTITIONS=", partitions)}
	return p, p.process.Spawn(slices.Concat(env, l.env), l.args...)
}

func (p *program) start(c *consumer) error {
	p.consumers[c.group] = c
	_, err := fmt.Fprintln(p.input, c.mode, c.group)
	return err
}

// collect reads the new output. It starts each dead consumer again, as a supervisor would, so that even one
// that may die has to read every record.
func (p *program) collect() (err error) {
	for line := range strings.Lines(p.process.Log()[p.parsed:]) {
		if !strings.HasSuffix(line, "\n") {
			break
		}
		p.parsed += len(line)
		event, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		group, detail, _ := strings.Cut(rest, " ")
		c := p.consumers[group]
		if c == nil {
			continue
		}
		switch event {
		case "record":
			c.read(detail)
		case "died":
			c.note("died: %s", detail)
			err = errors.Join(err, p.start(c))
		}
	}
	return errors.Join(err, p.process.Crashed())
}
