package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/transport"
)

// Env is the process environment of a tool. Tests supply their own.
type Env struct {
	Name    string // the tool's name, such as kafka-topics
	In      io.Reader
	Out     io.Writer
	Err     io.Writer
	Getenv  func(string) string
	Servers Servers
	NoWait  bool // fail at once if no server is reachable, instead of retrying
	// Network carries the connections to Kafka nodes. Nil means the operating system's network.
	Network transport.Network
	// LoadClientFile reads the profile; see ApplyProfile. Nil means that no profile applies.
	LoadClientFile func(path string) (map[string]string, error)

	outcome *outcome // shared by the copies of an Env; nil outside Run
}

// outcome decides the exit code of a tool that has run to its end. This is the rule for every command:
//
// A command fails if it reached no server, could not read its input, or did not make the change or the copy
// that was asked for. So it also fails if it lacked a right. That holds even where Apache's tool prints the
// error and exits with 0.
//
// Where Apache's tool exits with 0 because a thing is absent or already so, Kalda's does too: scripts under
// `set -e` delete a group that may not exist, and describe a cluster in which a broker is down. Strict mode
// makes these cases fail as well.
//
// A tool fails by returning an exit code other than 0, or by calling MarkFailed if it goes on after an error.
// Tolerate is the only way to report an error and succeed. The last line of a failed command names the cause.
type outcome struct {
	strictOption atomic.Bool
	isListing    atomic.Bool // The command's job is its output, so it fails if that is lost.

	failure, tolerated atomic.Pointer[error] // the first of each kind
	connectFailure     atomic.Pointer[error] // the latest
	hasReachedServer   atomic.Bool

	objects []Object // the result of a tool with JSONFlag; nil unless that option is given
}

// Run runs a tool and returns its exit code.
func (env *Env) Run(tool func(*Env, []string) int, args []string) int {
	own := *env
	out := &checkedOutput{w: env.Out}
	own.outcome, own.Out = new(outcome), out
	code := tool(&own, args)
	if code == 0 {
		own.reportLostOutput(out)
	}
	cause := own.outcome.failure.Load()
	if code == 0 && cause == nil && own.Strict() {
		cause = own.outcome.tolerated.Load()
	}
	if code == 0 && cause != nil {
		code = 1
	}
	// After a failure, an empty array would claim that there is nothing to list.
	if own.WantsJSON() && (code == 0 || len(own.outcome.objects) > 0) {
		if err := env.PrintJSON(own.outcome.objects); err != nil {
			fmt.Fprintln(env.Err, err)
			return 1
		}
	}
	// Without a server, Apache's messages speak only of a timeout or a missing topic.
	if code != 0 && strings.HasPrefix(env.Name, "kafka-") && !own.outcome.hasReachedServer.Load() {
		cause = cmp.Or(own.outcome.connectFailure.Load(), cause)
	}
	if cause != nil {
		fmt.Fprintf(env.Err, "%s failed: %s\n", env.Name, oneLine(java.Throwable(*cause, env.Name)))
	}
	return code
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// Strict reports whether the user has chosen strict mode, with the option --strict or with KALDA_STRICT.
func (env *Env) Strict() bool {
	if env.outcome != nil && env.outcome.strictOption.Load() {
		return true
	}
	if env.Getenv == nil {
		return false
	}
	value := strings.ToLower(env.Getenv("KALDA_STRICT"))
	return !slices.Contains([]string{"", "0", "false", "no", "off"}, value)
}

// MarkFailed makes the tool fail, for a caller that goes on after an error. Run prints the first cause as the
// last line. Any goroutine may call it.
func (env *Env) MarkFailed(cause error) {
	if env.outcome != nil {
		env.outcome.failure.CompareAndSwap(nil, &cause)
	}
}

// Tolerate is like MarkFailed, but only in strict mode. It is for a thing that is absent or already so.
func (env *Env) Tolerate(cause error) {
	if env.outcome != nil {
		env.outcome.tolerated.CompareAndSwap(nil, &cause)
	}
}

// MarkFailedUnless tolerates a cause that has one of these error codes, and fails for any other.
func (env *Env) MarkFailedUnless(cause error, tolerated ...*kerr.Error) {
	if java.HasCode(cause, tolerated...) {
		env.Tolerate(cause)
	} else {
		env.MarkFailed(cause)
	}
}

// NoteConnection records an attempt to connect to a broker or a controller. err is nil if it has answered.
// If none ever does and the tool fails, Run names that as the cause.
func (env *Env) NoteConnection(address string, err error) {
	switch {
	case env.outcome == nil:
	case err == nil:
		env.outcome.hasReachedServer.Store(true)
	default:
		env.outcome.connectFailure.Store(new(fmt.Errorf("no server answers at %s: %s", address, err.Error())))
	}
}

// Servers holds the functions that run the servers. The main package supplies them, so that the tools need
// not import the servers.
type Servers struct {
	// RunKafka runs a Kafka node until it is told to stop, and returns its exit code. file is the path of its
	// server.properties, and overrides holds key=value settings that take precedence. If file is "", the
	// built-in configuration applies: one node that is broker and controller, with clients on port 9092, the
	// controller on 9093 and data in ./data.
	RunKafka func(file string, overrides []string) int
	// RunZooKeeper runs a ZooKeeper server until it is told to stop, and returns its exit code. It takes the
	// same arguments as Apache's server: a zoo.cfg, or a port and a directory. The default is port 2181 and
	// ./data-zookeeper.
	RunZooKeeper func(args []string) int
	// RunDev runs the given number of Kafka nodes, and as many ZooKeeper servers, in one process, with the
	// built-in configuration. The overrides apply to every Kafka node.
	RunDev func(nodes int, overrides []string) int
	// LabelProcess adds a label of package apachescript to this process's command line. It may start the program
	// anew, so the caller must not have printed or written anything. It is nil if the process needs no label.
	LabelProcess func(label string)
}

// Label calls LabelProcess, if that is set.
func (s Servers) Label(label string) {
	if s.LabelProcess != nil {
		s.LabelProcess(label)
	}
}
