//go:build processes

package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/kalda/kalda/test/launch"
)

// dumpProblem matches what kafka-dump-log prints about a damaged file. Its exit code does not tell.
var dumpProblem = regexp.MustCompile(`(?i)mismatch|exception|corrupt|invalid|isvalid: false|^ *\d+ is followed by|` +
	`out of order|skipp|could not|unable|error|fail|unexpected|unknown|not found`)

// dumpCall is one call of kafka-dump-log: a kind of file, and the flags for it.
type dumpCall struct {
	name  string
	flags []string
	match func(dir, file string) bool
}

func dumpCalls() []dumpCall {
	ext := func(e string) func(dir, file string) bool {
		return func(_, file string) bool { return filepath.Ext(file) == e }
	}
	in := func(prefix, e string) func(dir, file string) bool {
		return func(dir, file string) bool { return strings.HasPrefix(dir, prefix) && filepath.Ext(file) == e }
	}
	return []dumpCall{
		{"segments", []string{"--deep-iteration", "--print-data-log"}, func(dir, file string) bool {
			return filepath.Ext(file) == ".log" && !strings.HasPrefix(dir, "__")
		}},
		{"offset indexes", []string{"--index-sanity-check"}, ext(".index")},
		{"offset indexes against segments", []string{"--verify-index-only"}, ext(".index")},
		{"time indexes", nil, ext(".timeindex")},
		{"transaction indexes", nil, ext(".txnindex")},
		{"producer snapshots", nil, ext(".snapshot")},
		{"group offsets", []string{"--offsets-decoder"}, in("__consumer_offsets-", ".log")},
		{"transactions", []string{"--transaction-log-decoder"}, in("__transaction_state-", ".log")},
		{"share groups", []string{"--share-group-state-decoder"}, in("__share_group_state-", ".log")},
		{"metadata log", []string{"--cluster-metadata-decoder"}, in("__cluster_metadata-", ".log")},
		{"metadata snapshots", []string{"--cluster-metadata-decoder"}, in("__cluster_metadata-", ".checkpoint")},
	}
}

// dump has Apache's and Kalda's kafka-dump-log read every file of the stopped node.
func (h *kafkaHandover) dump() {
	for _, d := range dumpCalls() {
		files, err := filesOf(h.n.Data, d.match)
		if err != nil {
			h.Check("kafka-dump-log: "+d.name, func() error { return err })
			continue
		}
		if len(files) == 0 {
			continue // For example, there was no transaction.
		}
		h.Check(fmt.Sprintf("kafka-dump-log: %d %s", len(files), d.name), func() error {
			for chunk := range slices.Chunk(files, 500) { // The length of a command line is limited.
				if err := h.dumpFiles(chunk, d.flags); err != nil {
					return err
				}
			}
			return nil
		})
	}
}

func (h *kafkaHandover) dumpFiles(files, flags []string) error {
	libs, err := h.Jars(launch.LatestKafka)
	if err != nil {
		return err
	}
	args := append([]string{h.ApacheScript(), "kafka-dump-log"}, flags...)
	args = append(args, "--files", strings.Join(files, ","))
	text, errApache := h.Output(h.n.Dir, []string{"LIBS=" + libs}, args...)
	ours, err := h.Output(h.n.Dir, nil, append([]string{h.Kalda}, args[1:]...)...)
	if err := errors.Join(errApache, err); err != nil {
		return err
	}
	if err := sameLines(text, ours); err != nil {
		return fmt.Errorf("the output of Kalda's kafka-dump-log differs: %w", err)
	}
	if err := h.checkRecordsKept(text); err != nil {
		return err
	}
	if n := strings.Count(text, "Dumping "); n < len(files) {
		return fmt.Errorf("%d of %d files were dumped:\n%.2000s", n, len(files), text)
	}
	for line := range strings.Lines(text) {
		if dumpProblem.MatchString(line) && !quotesData(line) {
			return fmt.Errorf("kafka-dump-log reports a problem: %.400s", line)
		}
	}
	return nil
}

// sameLines compares the output of two tools, ignoring the order of lines: some come in the order of a hash
// table.
func sameLines(want, got string) error {
	w, g := strings.Split(want, "\n"), strings.Split(got, "\n")
	slices.Sort(w)
	slices.Sort(g)
	for i := range max(len(w), len(g)) {
		if i >= len(w) || i >= len(g) || w[i] != g[i] {
			return fmt.Errorf("line %d of %d and %d, sorted:\n    %.400s\n    %.400s", i, len(w), len(g), lineAt(w, i), lineAt(g, i))
		}
	}
	return nil
}

// checkRecordsKept checks that each segment still begins with the records that it had at the last dump.
// Compacted topics are exempt.
func (h *kafkaHandover) checkRecordsKept(text string) error {
	for part := range strings.SplitSeq(text, "Dumping ") {
		file, rest, _ := strings.Cut(part, "\n")
		if !strings.HasSuffix(file, ".log") || strings.Contains(file, "-cleaned-") {
			continue
		}
		var now []string
		for line := range strings.Lines(rest) {
			if strings.HasPrefix(line, "| offset: ") {
				now = append(now, line)
			}
		}
		was := h.dumped[file]
		for i := range was {
			if i >= len(now) || was[i] != now[i] {
				return fmt.Errorf("%s: record %d of %d was\n    %.300s and is\n    %.300s", file, i, len(was), was[i], lineAt(now, i))
			}
		}
		h.dumped[file] = now
	}
	return nil
}

// quotesData reports whether a line holds a file name or a record, in which dumpProblem may match by chance.
//
// Two remarks of the tool are not problems, since Apache's own files get them too: "index is empty" for a small
// segment, and "Non-consecutive offsets" with "-1 is followed by N" for a segment that does not start at 0.
func quotesData(line string) bool {
	return strings.HasPrefix(line, "Dumping ") || strings.HasPrefix(line, "| offset: ")
}

func filesOf(root string, match func(dir, file string) bool) (files []string, err error) {
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && strings.HasSuffix(d.Name(), "-delete") {
			return fs.SkipDir // It is being deleted, and its indexes may be truncated already.
		}
		if !d.IsDir() && match(filepath.Base(filepath.Dir(path)), d.Name()) {
			files = append(files, path)
		}
		return nil
	})
	slices.Sort(files)
	return files, err
}
