package daemon

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/platform"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
	"github.com/kalda/kalda/internal/tool/startscript"
)

func serverStopSpec() *opt.Spec {
	return &opt.Spec{
		About: "Stops all of Kalda's Kafka brokers and controllers on this machine, or only those with a given role or id.",
		Flags: []opt.Flag{
			opt.Value("process-role", "role", "Stop only the nodes with this role: broker or controller.").IfRepeated(opt.UseLast),
			opt.Value("node-id", "id", "Stop only the node with this id. Takes precedence over --process-role.").IfRepeated(opt.UseLast),
		},
	}
}

// process is a running Kafka node or ZooKeeper server.
type process struct {
	pid        int
	configFile string // its server.properties; empty for the built-in configuration
	overrides  []string
}

// ServerStop is kafka-server-stop. It sends SIGTERM, or the signal in the variable SIGNAL, and does not wait
// for the nodes to exit.
func ServerStop(env *cli.Env, args []string) int {
	spec := serverStopSpec()
	o, err := spec.Parse(args)
	if err == nil && len(o.Positional) > 0 {
		err = fmt.Errorf("Unknown argument: %s", o.Positional[0])
	}
	if err != nil {
		return env.PrintUsageError(spec, err.Error())
	}
	if o.Has("help") {
		return env.PrintUsageError(spec, spec.About)
	}
	if o.Has("version") {
		fmt.Fprintln(env.Out, cli.KafkaVersion)
		return 0
	}
	fmt.Fprint(env.Err, o.Warnings)
	sig, err := parseSignal(env.Getenv("SIGNAL"))
	if err != nil {
		fmt.Fprintln(env.Err, err)
		return 1
	}
	all, err := findProcesses("/proc", os.Getpid(), readKafkaProcess)
	if err != nil {
		fmt.Fprintln(env.Err, err)
		return 1
	}
	role, id := o.ValueOr("process-role", ""), o.ValueOr("node-id", "")
	chosen := selectNodes(all, role, id)
	if len(chosen) == 0 {
		fmt.Fprintln(env.Out, nothingToStopMessage(role, id))
		return 1
	}
	return signalAll(env, chosen, sig)
}

func signalAll(env *cli.Env, chosen []process, sig syscall.Signal) int {
	code := 0
	for _, p := range chosen {
		if err := platform.Signal(p.pid, sig); err != nil {
			fmt.Fprintf(env.Err, "Cannot signal process %d: %v\n", p.pid, err)
			code = 1
		}
	}
	return code
}

func nothingToStopMessage(role, id string) string {
	switch {
	case id != "":
		return fmt.Sprintf("No kafka server to stop with node ID: %s", id)
	case role != "":
		return fmt.Sprintf("No kafka server to stop with process role: %s", role)
	}
	return "No kafka server to stop"
}

func parseSignal(name string) (syscall.Signal, error) {
	switch strings.TrimPrefix(strings.ToUpper(name), "SIG") {
	case "", "TERM", "15":
		return syscall.SIGTERM, nil
	case "INT", "2":
		return syscall.SIGINT, nil
	case "KILL", "9":
		return syscall.SIGKILL, nil
	case "HUP", "1":
		return syscall.SIGHUP, nil
	case "QUIT", "3":
		return syscall.SIGQUIT, nil
	}
	return 0, fmt.Errorf("SIGNAL=%s is not supported; use TERM, INT, KILL, HUP or QUIT", name)
}

// findProcesses returns the processes for which match reports true, except the process with the id self. proc
// is the path of /proc, and match gets each process's folder in it.
func findProcesses(proc string, self int, match func(dir string) (process, bool)) ([]process, error) {
	dirs, err := os.ReadDir(proc)
	if err != nil {
		return nil, err
	}
	var found []process
	for _, d := range dirs {
		pid, err := strconv.Atoi(d.Name())
		if err != nil || pid == self {
			continue
		}
		if p, ok := match(filepath.Join(proc, d.Name())); ok {
			p.pid = pid
			found = append(found, p)
		}
	}
	return found, nil
}

// kaldaCommandLine returns the command line of the process whose folder in /proc is dir. It returns nil
// unless the process's binary is called kalda and this user may inspect the process, which normally means
// that the user owns it or is root. If a binary is replaced while it runs, /proc shows " (deleted)" after its
// name.
func kaldaCommandLine(dir string) []string {
	exe, err := os.Readlink(filepath.Join(dir, "exe"))
	if err != nil || filepath.Base(strings.TrimSuffix(exe, " (deleted)")) != "kalda" {
		return nil
	}
	line, err := os.ReadFile(filepath.Join(dir, "cmdline"))
	if err != nil || len(line) == 0 {
		return nil
	}
	var words []string
	for w := range bytes.SplitSeq(bytes.TrimSuffix(line, []byte{0}), []byte{0}) {
		words = append(words, string(w))
	}
	return words
}

// readKafkaProcess reads a process's folder in /proc, and reports whether the process is a Kafka node. A
// process with -daemon is not one: it only starts the node, as another process without that option, and
// exits.
func readKafkaProcess(dir string) (process, bool) {
	words := kaldaCommandLine(dir)
	if words == nil {
		return process{}, false
	}
	args, ok := cutServerCommand(words)
	if !ok {
		return process{}, false
	}
	s, err := parseStartArgs(args)
	if err != nil || s.help || s.version || s.inBackground {
		return process{}, false
	}
	cwd, _ := os.Readlink(filepath.Join(dir, "cwd"))
	if s.file != "" && !filepath.IsAbs(s.file) {
		s.file = filepath.Join(cwd, s.file)
	}
	return process{configFile: s.file, overrides: s.overrides}, true
}

// cutServerCommand reports whether a command line starts a Kafka node, and returns the arguments after the
// name of the command. The forms are a link such as kafka-server-start.sh, a subcommand such as `kalda
// server`, kafka-run-class, and kalda alone or followed by --override.
func cutServerCommand(words []string) ([]string, bool) {
	starts := func(word string) bool {
		name := strings.TrimSuffix(word, ".sh")
		return name == "server" || name == "server-start" || name == "kafka-server-start"
	}
	for i, word := range words[:min(2, len(words))] {
		if strings.HasSuffix(strings.TrimSuffix(word, ".sh"), "run-class") {
			options, rest := startscript.ParseRunClass(words[i+1:])
			if !options.InBackground && len(rest) > 0 && rest[0] == "kafka.Kafka" {
				return rest[1:], true
			}
		}
	}
	switch name := filepath.Base(words[0]); {
	case name != "kalda" && starts(name):
		return words[1:], true
	case len(words) == 1:
		return nil, name == "kalda"
	case name == "kalda" && strings.HasPrefix(words[1], "--override"):
		return words[1:], true
	case starts(words[1]):
		return words[2:], true
	}
	return nil, false
}

// selectNodes returns the nodes with the given id, or else with the given role, or all if both are empty.
func selectNodes(all []process, role, id string) []process {
	if role == "" && id == "" {
		return all
	}
	var chosen []process
	for _, p := range all {
		settings := p.settings()
		if id != "" {
			if cleanValue(settings.Get("node.id", settings.Get("broker.id", ""))) == id {
				chosen = append(chosen, p)
			}
			continue
		}
		for r := range strings.SplitSeq(cleanValue(settings["process.roles"]), ",") {
			if strings.TrimSpace(r) == role {
				chosen = append(chosen, p)
				break
			}
		}
	}
	return chosen
}

// settings returns the node's properties with its overrides. A file that can no longer be read counts as
// empty.
func (p process) settings() kclient.Props {
	settings := kclient.Props{"process.roles": "broker,controller", "node.id": "1"}
	if p.configFile != "" {
		loaded, err := kclient.ReadUnresolvedProps(io.Discard, p.configFile)
		if err != nil {
			loaded = make(kclient.Props)
		}
		settings = loaded
	}
	settings.AddPairs(p.overrides)
	return settings
}

// cleanValue returns a value of node.id or process.roles as the node reads it: without blanks, quotes and a
// trailing comment. It uses the rules of node.id for both.
func cleanValue(value string) string {
	value, _ = config.BrokerKey("node.id").Clean(value)
	return value
}
