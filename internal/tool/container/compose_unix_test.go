//go:build long && unix

package container_test

import (
	"context"
	"encoding/pem"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/textfile"
	"github.com/kalda/kalda/internal/kafka/authn"
	"github.com/kalda/kalda/internal/security/certs/certtest"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/transport/porttest"
)

// TestComposeEnvironments runs the scripts in testdata/compose. Their lines are:
//
//	service                   begins a container
//	NAME=value                is one of its variables
//	file PATH TEXT            mounts a file; \n is a line break, and <key>, <cert> and <ca> are PEM
//	up TEXT                   starts it, and waits for TEXT in its log
//	up-with PATH TEXT         does so with another command than the entry point
//	stops TEXT                expects the start to fail with TEXT
//	runs TEXT COMMAND         expects TEXT in the output of a shell command, which ends with "exit:STATUS"
//	has PATH                  expects a file in the container
//	serves PORT SETTINGS      writes and reads a record, with client settings between semicolons
//	denies PORT SETTINGS      expects that such a client gets no answer
//	zk PORT TEXT [USER PASS]  creates a znode, and expects TEXT
//
// {9092} is a free port, the same throughout a script, and {/} the container's root.
func TestComposeEnvironments(t *testing.T) {
	scripts, err := filepath.Glob("testdata/compose/*.txt")
	must(t, err)
	for _, path := range scripts {
		t.Run(filepath.Base(path), func(t *testing.T) {
			t.Parallel()
			text, err := os.ReadFile(path)
			must(t, err)
			c := newCompose(t)
			for line := range strings.Lines(string(text)) {
				if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
					c.run(c.expand(line))
				}
			}
		})
	}
}

type compose struct {
	image // the current container
	env   []string
	ports map[string]string
	pems  *strings.Replacer
}

func newCompose(t *testing.T) *compose {
	ca := certtest.NewCA(t)
	store, err := os.ReadFile(ca.Issue("node", "127.0.0.1").Path)
	must(t, err)
	authority, err := os.ReadFile(ca.TrustStore().Path)
	must(t, err)
	key, cert := pem.Decode(store)
	pems := strings.NewReplacer("<key>", string(pem.EncodeToMemory(key)), "<cert>", string(cert), "<ca>", string(authority),
		`\n`, "\n")
	return &compose{T: t, ports: map[string]string{}, pems: pems}
}

func (c *compose) expand(line string) string {
	return regexp.MustCompile(`\{\d+\}`).ReplaceAllStringFunc(strings.ReplaceAll(line, "{/}", c.root+"/"), func(port string) string {
		if c.ports[port] == "" {
			c.ports[port] = strconv.Itoa(porttest.Port(c.T))
		}
		return c.ports[port]
	})
}

func (c *compose) run(line string) {
	verb, rest, _ := strings.Cut(line, " ")
	first, more, _ := strings.Cut(rest, " ")
	switch verb {
	case "service":
		c.image, c.env = newImage(c.T), nil
	case "file":
		must(c.T, os.MkdirAll(filepath.Dir(c.root+first), 0o755))
		must(c.T, os.WriteFile(c.root+first, []byte(c.pems.Replace(more)), 0o755))
	case "up":
		c.run("up-with " + entryPoint + " " + rest)
	case "up-with":
		c.up(first, more)
	case "stops":
		c.expectStartFailure(c.env, rest)
	case "runs":
		c.run("file /command #!/bin/sh\\n" + more + "\\necho exit:$?")
		out, _ := c.command(append(c.env, "PATH="+c.root+"/usr/bin:"+os.Getenv("PATH")), "/command").CombinedOutput()
		if !strings.Contains(string(out), first) {
			c.Errorf("%s: no %q in:\n%s", more, first, out)
		}
	case "has":
		_, err := os.Stat(c.root + rest)
		must(c.T, err)
	case "serves":
		c.run("file /client.properties " + strings.ReplaceAll(more, "; ", `\n`))
		flags := " --topic t" + first + " --bootstrap-server 127.0.0.1:" + first + " --command-config client.properties"
		c.runTool("", "kafka-console-producer.sh --sync"+flags)
		c.runTool("hello", "kafka-console-consumer.sh --from-beginning --max-messages 1"+flags)
	case "denies":
		c.expectNoAnswer("127.0.0.1:"+first, strings.ReplaceAll(more, "; ", "\n"))
	case "zk":
		c.createZnode(first, strings.Fields(more))
	default:
		c.env = append(c.env, line)
	}
}

// up starts the container in a process group, because a start script may leave a server in the background.
func (c *compose) up(path, ready string) {
	cmd := c.command(append(c.env, "PATH="+c.root+"/usr/bin:"+os.Getenv("PATH")), path)
	out, err := os.Create(c.root + "/stdout")
	must(c.T, err)
	defer out.Close()
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = out, out, &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	must(c.T, cmd.Start())
	c.Cleanup(func() { cmd.Wait() })
	c.awaitLog(ready)
}

func (c *compose) expectNoAnswer(addr, settings string) {
	values, err := textfile.Properties([]byte(settings))
	must(c.T, err)
	security, err := authn.NewClient(values, nil)
	must(c.T, err)
	client, err := kgo.NewClient(append(kclient.ConnectOptions(security, time.Minute), kgo.SeedBrokers(addr))...)
	must(c.T, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(c.Context(), time.Minute)
	defer cancel()
	if _, err := client.SeedBrokers()[0].Request(ctx, kmsg.NewPtrMetadataRequest()); err == nil || ctx.Err() != nil {
		c.Errorf("a client with %q was not rejected: %v", settings, err)
	}
}

func (c *compose) createZnode(port string, words []string) {
	var env []string
	if len(words) == 3 {
		c.run(`file /client.conf Client { org.apache.zookeeper.server.auth.DigestLoginModule required username="` + words[1] +
			`" password="` + words[2] + `"; };`)
		env = []string{"CLIENT_JVMFLAGS=-Djava.security.auth.login.config=client.conf"}
	}
	out, _ := c.command(env, "/opt/kafka/bin/zkCli.sh", "-waitforconnection", "-server", "127.0.0.1:"+port, "create", "-s", "/n").
		CombinedOutput()
	if !strings.Contains(string(out), words[0]) {
		c.Errorf("no %q in:\n%s", words[0], out)
	}
}
