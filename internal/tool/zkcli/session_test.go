package zkcli

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/transport/porttest"
	"github.com/kalda/kalda/internal/zookeeper/ensemble"
)

// startServer starts a ZooKeeper server and returns its address.
func startServer(t *testing.T) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "zoo.cfg")
	text := "tickTime=2000\nclientPort=0\nclientPortAddress=127.0.0.1\nextendedTypesEnabled=true\ndataDir=" +
		t.TempDir() + "\n"
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	z, _, err := zoocfg.Load(file, "")
	if err != nil {
		t.Fatal(err)
	}
	s, err := ensemble.Start(t.Context(), ensemble.Options{Config: z, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Stop(); err != nil {
			t.Error(err)
		}
	})
	return s.Addr().String()
}

// step is a line that is typed, and what it prints.
type step struct{ line, want string }

// loadTranscript reads a recorded session. Each "start" begins another run of the shell.
func loadTranscript(t *testing.T, file, host string) (runs [][]step) {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	text := strings.ReplaceAll(string(b), "HOST", host)
	for part := range strings.SplitSeq("\n"+text, "\n== ") {
		line, want, _ := strings.Cut(part, "\n")
		if strings.HasPrefix(part, "\n#") {
			continue
		}
		if line == "start" {
			runs = append(runs, nil)
		}
		last := len(runs) - 1
		runs[last] = append(runs[last], step{line, strings.TrimSuffix(want, "\n")})
	}
	return runs
}

// transcriptPlayer is the shell's input. It types the next line of a transcript once the previous line's
// output matches the recording, or after a timeout.
type transcriptPlayer struct {
	t        *testing.T
	steps    []step
	at       int
	mu       sync.Mutex
	out, err strings.Builder
}

var masks = []struct {
	what *regexp.Regexp
	with string
}{
	{regexp.MustCompile(`(time = ).*`), "${1}T"},
	{regexp.MustCompile(`zxid: \d+`), "zxid: N"},
	{regexp.MustCompile(`version: 3\.9\.5.*`), "version: V"},
	{regexp.MustCompile(`0x[0-9a-f]+`), "0xN"},
}

// printed returns the output since the last line was typed, in the format of the recording.
func (p *transcriptPlayer) printed() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	var b strings.Builder
	writeLines(&b, "O ", p.out.String())
	writeLines(&b, "E ", p.err.String())
	out := strings.TrimSuffix(b.String(), "\n")
	for _, m := range masks {
		out = m.what.ReplaceAllString(out, m.with)
	}
	return out
}

func writeLines(b *strings.Builder, prefix, text string) {
	for line := range strings.Lines(text) {
		b.WriteString(prefix + strings.TrimSuffix(line, "\n") + "\n")
	}
}

// sortWords sorts the words of a text, so that texts can be compared regardless of order.
func sortWords(text string) string {
	parts := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune("\n[], ", r) })
	slices.Sort(parts)
	return strings.Join(parts, " ")
}

// check waits for the output of the last line to match the recording, and then clears it.
func (p *transcriptPlayer) check() {
	s := p.steps[p.at]
	shown := func() string { return p.printed() }
	if name, _, _ := strings.Cut(s.line, " "); name == "whoami" || name == "getEphemerals" {
		// Apache's server returns these in hash table order.
		s.want = sortWords(s.want)
		shown = func() string { return sortWords(p.printed()) }
	}
	for deadline := time.Now().Add(5 * time.Second); shown() != s.want && time.Now().Before(deadline); {
		time.Sleep(time.Millisecond)
	}
	if got := shown(); got != s.want {
		p.t.Errorf("%s\nprints:\n%s\nApache's prints:\n%s", s.line, got, s.want)
	}
	p.mu.Lock()
	p.out.Reset()
	p.err.Reset()
	p.mu.Unlock()
}

// Read implements io.Reader. Each call returns one line.
func (p *transcriptPlayer) Read(b []byte) (int, error) {
	p.check()
	if p.at++; p.at == len(p.steps) {
		return 0, io.EOF
	}
	return copy(b, p.steps[p.at].line+"\n"), nil
}

type stream struct {
	p *transcriptPlayer
	b *strings.Builder
}

func (s stream) Write(b []byte) (int, error) {
	s.p.mu.Lock()
	defer s.p.mu.Unlock()
	return s.b.Write(b)
}

func TestSession_MatchesApacheTranscript(t *testing.T) {
	host := startServer(t)
	typed := 0
	for i, run := range loadTranscript(t, "testdata/session-3.9.5.txt", host) {
		p := &transcriptPlayer{t: t, steps: run}
		streams := Streams{In: p, Out: stream{p, &p.out}, Err: stream{p, &p.err}, Version: "3.9.5-test"}
		if code := Main(streams, []string{"-server", host}); i == 0 && code != exitFailed {
			t.Errorf("exit code %d after a last command that failed", code)
		}
		p.check()
		typed += p.at
	}
	if typed < 400 {
		t.Errorf("only %d lines were typed, want at least 400", typed)
	}
}

// runCommand runs the shell with args, and returns its exit code and output.
func runCommand(t *testing.T, args ...string) (code int, out, errs string) {
	t.Helper()
	var o, e strings.Builder
	var mu sync.Mutex // The shell leaves its session open, and that may still print an event.
	streams := Streams{Out: lockedWriter{&mu, &o}, Err: lockedWriter{&mu, &e}, Version: "3.9.5-test"}
	streams.In = strings.NewReader("")
	code = Main(streams, args)
	mu.Lock()
	defer mu.Unlock()
	return code, o.String(), e.String()
}

func TestOneCommand(t *testing.T) {
	host := startServer(t)
	connected := fmt.Sprintf("Connecting to %s\n\nWATCHER::\n\n"+
		"WatchedEvent state:SyncConnected type:None path:null zxid: -1\n", host)
	for _, c := range []struct {
		args      []string
		code      int
		out, errs string // errs is a prefix of standard error.
	}{
		{[]string{"create", "/sp", "two words"}, 0, connected, "Created /sp\n"},
		{[]string{"get", "/sp"}, 0, connected + "two words\n", ""},
		{[]string{"get", "/nope"}, 1, connected, "Node does not exist: /nope\n"},
		{[]string{"ls", "/"}, 0, connected + "[sp, zookeeper]\n", ""},
		{[]string{"delete", "-v", "x", "/sp"}, 1, "", "For input string: \"x\"\n"},
		{[]string{"nonsense"}, 127, "", "ZooKeeper -server host:port -client-configuration properties-file cmd args\n"},
		{[]string{"setquota", "-n", "0", "/sp"}, 1, "", "the num quota must be greater than zero\n"},
		{[]string{"setquota", "-n", "x", "/sp"}, 1, "", "NumberFormatException happens when parsing "},
		{[]string{"setquota", "-b", "-1", "/sp"}, 1, "", "the bytes quota must be greater than or equal "},
		{[]string{"setquota", "-b", "1", "/zookeeper/quota"}, 1, "", "cannot set a quota under the path: "},
		{[]string{"setquota", "-n", "1", "/nope"}, 1, connected, "/nope does not exist.\n"},
		{[]string{"deleteall", "/zookeeper"}, 1, connected, "Failed to delete some node(s) in the subtree!\n"},
		{[]string{"--strict", "deleteall", "/zookeeper"}, 1, connected, "Failed to delete some node(s) in the subtree!\n"},
		{[]string{"deleteall", "/sp"}, 0, connected, ""},
	} {
		code, out, errs := runCommand(t, append([]string{"-server", host}, c.args...)...)
		if code != c.code || c.out != "" && out != c.out || !strings.HasPrefix(errs, c.errs) {
			t.Errorf("%v exited with %d and printed %q, %q; want %d, the output %q (any if empty), and errors that begin with %q",
				c.args, code, out, errs, c.code, c.out, c.errs)
		}
	}
	if _, out, _ := runCommand(t, "-server", host+"/zookeeper", "ls", "/"); !strings.HasSuffix(out, "[config, quota]\n") {
		t.Errorf("under a chroot: %s", out)
	}
	code, _, errs := runCommand(t, "-server", "127.0.0.1:1", "ls", "/")
	if code != 1 || !strings.HasSuffix(errs, "connection refused.\nKeeperErrorCode = ConnectionLoss for /\n") {
		t.Errorf("without a server: %d %s", code, errs)
	}
	if code, _, _ := runCommand(t, "-timeout", "300", "-waitforconnection", "-server", "127.0.0.1:1", "ls", "/"); code != 1 {
		t.Errorf("waiting for a server: %d", code)
	}
}

func TestComplete(t *testing.T) {
	host := startServer(t)
	runCommand(t, "-server", host, "create", "/apple")
	runCommand(t, "-server", host, "create", "/apple/pie")
	runCommand(t, "-server", host, "create", "/apricot")
	var out strings.Builder
	s := &shell{ctx: t.Context(), out: &out, errOut: &out}
	s.cfg.SessionTimeout = 10 * time.Second
	s.connect(host)
	defer s.session.Close()
	if !s.waitConnected(10 * time.Second) {
		t.Fatal("no session")
	}
	for line, want := range map[string]string{
		"whoa":        "whoami ",
		"get":         "get",
		"get /zoo":    "get /zookeeper",
		"ls /a":       "ls /ap",
		"ls /app":     "ls /apple",
		"ls /apple/":  "ls /apple/pie",
		"ls /nothing": "ls /nothing",
	} {
		if got, pos, ok := s.complete(line, len(line)); !ok || got != want || pos != len(want) {
			t.Errorf("%s: %q at %d, want %q", line, got, pos, want)
		}
	}
	if !strings.Contains(out.String(), "getAcl") {
		t.Errorf("the candidates for an ambiguous prefix were not listed: %q", out.String())
	}
}

func TestRedo_OfABlankLineIsAnUnknownCommand(t *testing.T) {
	var errs strings.Builder
	streams := Streams{In: strings.NewReader("  \nredo 0\nquit\n"), Out: io.Discard, Err: &errs}
	Main(streams, []string{"-server", startServer(t)})
	if n := strings.Count(errs.String(), "Command not found:"); n != 2 {
		t.Errorf("%d unknown commands, want 2:\n%s", n, &errs)
	}
}

func TestScript_FailsIfAChangeWasNotMade(t *testing.T) {
	host := startServer(t)
	for script, want := range map[string]int{
		"create /zookeeper\ndelete /none\nget /none\n# a comment\nls /\n": exitOK,
		"ls /\nget /none\n":                   exitFailed,
		"delete /zookeeper\nls /\nquit\n":     exitFailed,
		"set -v 7 /zookeeper a\nls /\n":       exitFailed,
		"deleteall /none\nls /\n":             exitOK,
		"create /none/child\nls /\n":          exitFailed,
		"set /none a\nls /\n":                 exitFailed,
		"setAcl /none world:anyone:r\nls /\n": exitFailed,
		"ls /\nclose\n":                       exitOK,
	} {
		streams := Streams{In: strings.NewReader(script), Out: io.Discard, Err: io.Discard}
		if code := Main(streams, []string{"-server", host}); code != want {
			t.Errorf("%q: exit code %d, want %d", script, code, want)
		}
	}
}

func TestScript_FailsIfItReachedNoServer(t *testing.T) {
	var cause error
	streams := Streams{
		In: strings.NewReader("ls /\nclose\n"), Out: io.Discard, Err: io.Discard,
		MarkFailed: func(err error) { cause = err },
	}
	code := Main(streams, []string{"-timeout", "200", "-server", porttest.Addr(t)})
	if code != exitFailed || !strings.Contains(fmt.Sprint(cause), "ConnectionLoss") {
		t.Errorf("Main() = %d because of %v; want %d because of ConnectionLoss", code, cause, exitFailed)
	}
}
