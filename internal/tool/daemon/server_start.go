package daemon

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/serve"
)

const serverUsage = `USAGE: kalda server [server.properties] [--override property=value]*
Without a file: one combined node, clients on 9092, controller on 9093, data in ./data.
  --override property=value   replaces one property of the file; repeatable
  --help                      this text
  --version                   print the version
A second node on this machine, in another folder, needs ports of its own:
  kalda server --override listeners=PLAINTEXT://:9192,CONTROLLER://127.0.0.1:9193 \
    --override controller.quorum.voters=1@127.0.0.1:9193
`

const serverStartUsage = `USAGE: kafka-server-start [-daemon] server.properties [--override property=value]*
  -daemon                     run in the background, and log to logs/server.log
                              (LOG_DIR names another folder)
  --override property=value   replaces one property of the file; repeatable
  --version                   print the version
`

// startArgs is a parsed `kalda server` or kafka-server-start command line.
type startArgs struct {
	daemon, help, version bool
	file                  string
	overrides             []string
}

// parseStart reads the arguments of the two commands that start a node. The file comes first in Apache's
// script; here its place does not matter.
func parseStart(args []string) (startArgs, error) {
	var s startArgs
	for i := 0; i < len(args); i++ {
		arg := args[i]
		value, hasValue := strings.CutPrefix(arg, "--override=")
		switch {
		case hasValue:
			s.overrides = append(s.overrides, value)
		case arg == "--override" || arg == "-override":
			if i++; i == len(args) {
				return s, fmt.Errorf("Option override requires an argument")
			}
			s.overrides = append(s.overrides, args[i])
		case arg == "-daemon" || arg == "--daemon":
			s.daemon = true
		case arg == "--help" || arg == "-help" || arg == "-h":
			s.help = true
		case arg == "--version" || arg == "-version":
			s.version = true
		case strings.HasPrefix(arg, "-"):
			return s, fmt.Errorf("%s is not a recognized option", strings.TrimLeft(arg, "-"))
		case s.file != "":
			return s, fmt.Errorf("Found non argument parameters: %s", arg)
		default:
			s.file = arg
		}
	}
	for _, o := range s.overrides {
		if !strings.Contains(o, "=") {
			return s, fmt.Errorf("Invalid command line properties: %s", o)
		}
	}
	return s, nil
}

// Serve is `kalda server`: the file may be left out.
func Serve(env *cli.Env, args []string) int {
	s, code := startOptions(env, args, serverUsage)
	if code >= 0 {
		return code
	}
	if s.daemon {
		return startInBackground(env, s)
	}
	return startHere(env, s)
}

// ServerStart is kafka-server-start: the file is required, as it is in Apache's.
func ServerStart(env *cli.Env, args []string) int {
	if len(args) == 0 {
		fmt.Fprint(env.Err, serverStartUsage)
		return 1
	}
	s, code := startOptions(env, args, serverStartUsage)
	if code >= 0 {
		return code
	}
	if s.file == "" {
		fmt.Fprint(env.Err, serverStartUsage)
		return 1
	}
	if s.daemon {
		return startInBackground(env, s)
	}
	return startHere(env, s)
}

// startOptions parses; the code is -1 when the node shall start.
func startOptions(env *cli.Env, args []string, usage string) (startArgs, int) {
	s, err := parseStart(args)
	switch {
	case err != nil:
		fmt.Fprintf(env.Err, "%v\n%s", err, usage)
		return s, 1
	case s.help:
		fmt.Fprint(env.Out, usage)
		return s, 0
	case s.version:
		fmt.Fprintln(env.Out, cli.VersionLine())
		return s, 0
	}
	return s, -1
}

func startHere(env *cli.Env, s startArgs) int {
	if env.Hooks.Server == nil {
		fmt.Fprintln(env.Err, "kalda: this build has no server")
		return 1
	}
	return env.Hooks.Server(s.file, s.overrides)
}

// startInBackground starts a node without a terminal, and reports whether that worked.
func startInBackground(env *cli.Env, s startArgs) int {
	args := []string{"server"}
	if s.file != "" {
		args = append(args, s.file)
	}
	for _, o := range s.overrides {
		args = append(args, "--override", o)
	}
	dir := cmp.Or(env.Getenv("LOG_DIR"), installed("logs"))
	files := serve.LogFiles{Out: filepath.Join(dir, "kafkaServer.out"), Log: filepath.Join(dir, "server.log")}
	pid, started, err := serve.Spawn(files, args...)
	if err != nil {
		fmt.Fprintf(env.Err, "kalda: %v\n", err)
		return 1
	}
	fmt.Fprintf(env.Err, "Started with process id %d, output in %s\n", pid, files.Out)
	if !started {
		fmt.Fprintln(env.Err, "It does not serve yet: it is waiting for the controllers or recovering its logs.")
	}
	return 0
}
