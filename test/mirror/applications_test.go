//go:build processes

package mirror

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/test/launch"
)

// applications are the programs that run on one side.
type applications struct {
	streams   *launch.Process
	consumers map[string]*launch.Process // by group
}

var groups = []string{"java", "librdkafka"}

// startApplications gives Streams an empty folder, so that it must restore its store from the changelog.
func (m *move) startApplications(s *side, topics []string, settings ...string) (*applications, error) {
	suffix := "-on-" + s.Nodes[0].Kind
	a := &applications{streams: m.NewProcess("streams" + suffix), consumers: map[string]*launch.Process{}}
	var err error
	if m.withStreams {
		err = a.streams.Spawn(m.javaEnv, m.ApacheScript(), "run", "WordCount", s.bootstrap(), a.streams.Dir,
			"replication.factor=-1", "num.stream.threads=1", "commit.interval.ms=1000",
			"repartition.purge.interval.ms=1000", "consumer.session.timeout.ms=15000",
			"producer.transaction.timeout.ms=60000")
	}
	a.streams.StopLimit = launch.WaitLimit
	commands := [][]string{{m.ApacheScript(), "run", "Resume"}, {m.python, m.Path("clients/python/resume.py")}}
	for i, group := range groups {
		args := []string{
			strings.Join(topics, ","), "bootstrap.servers=" + s.bootstrap(), "group.id=" + group,
			"isolation.level=read_committed", "auto.offset.reset=earliest", "check.crcs=true",
		}
		p := m.NewProcess(group + suffix)
		a.consumers[group] = p
		err = errors.Join(err, p.Spawn(m.javaEnv, slices.Concat(commands[i], args, settings)...))
	}
	return a, err
}

func (a *applications) stop() error {
	err := a.streams.Crashed()
	if a.streams.Running() {
		err = a.streams.Stop(syscall.SIGTERM)
	}
	for _, p := range a.consumers {
		errWrite := os.WriteFile(filepath.Join(p.Dir, "stop"), nil, 0o644)
		if err := errors.Join(errWrite, p.Wait(launch.WaitLimit)); err != nil {
			return err
		}
		err = errors.Join(err, p.ExitError())
	}
	return err
}

// consumed returns "OFFSET VALUE" for each record that a consumer has printed, by TOPIC-PARTITION.
func consumed(p *launch.Process) map[string][]string {
	all := map[string][]string{}
	for line := range strings.Lines(p.Log()) {
		if rest, ok := strings.CutPrefix(line, "record "); ok {
			name, record, _ := strings.Cut(strings.TrimSpace(rest), " ")
			all[name] = append(all[name], record)
		}
	}
	return all
}

func asPrinted(r *kgo.Record) string { return fmt.Sprintf("%d %s", r.Offset, r.Value) }

// awaitConsumers waits until they have reached the last of these records in each partition.
func (a *applications) awaitConsumers(data logs) error {
	return launch.Each(groups, func(group string) error {
		p := a.consumers[group]
		return launch.Poll(p.Env.Ctx, launch.WaitLimit, 500*time.Millisecond, func() error {
			printed := consumed(p)
			for name, log := range data {
				if last := log[len(log)-1]; !slices.Contains(printed[name], asPrinted(last)) {
					return fmt.Errorf("%s has not reached offset %d of %s", p.Name, last.Offset, name)
				}
			}
			return nil
		}, p)
	})
}

// checkGroups compares what each group has read on both sides with the destination's records.
func (m *move) checkGroups() error {
	data, err := m.destination.readData(orders, sparse, trimmed)
	if err != nil {
		return err
	}
	if err := m.after.awaitConsumers(data); err != nil {
		return err
	}
	for _, group := range groups {
		before, after := consumed(m.before.consumers[group]), consumed(m.after.consumers[group])
		for name, log := range data {
			var want []string
			for _, r := range log {
				if r.Topic != sparse || r.Offset >= m.offsetInGap {
					want = append(want, asPrinted(r))
				}
			}
			// On the source, a group may read records again after its coordinator was killed.
			got := append(withoutRepeats(before[name]), after[name]...)
			if err := sameLines(got, want); err != nil {
				return fmt.Errorf("%s in %s: %w", group, name, err)
			}
		}
	}
	return nil
}

func withoutRepeats(records []string) (first []string) {
	seen := map[string]bool{}
	for _, record := range records {
		if !seen[record] {
			first = append(first, record)
		}
		seen[record] = true
	}
	return first
}

// awaitCounts waits until Streams has counted the lines that exist now. Each word must get the counts 1, 2, 3
// and so on. The result is how many further words it has counted.
func (s *side) awaitCounts() (further int, _ error) {
	text, err := s.readData(lines)
	if err != nil {
		return 0, err
	}
	want := map[string]int{}
	for _, r := range slices.Concat(slices.Collect(maps.Values(text))...) {
		for word := range strings.FieldsSeq(string(r.Value)) {
			want[word]++
		}
	}
	var wrong error
	err = s.await(func() error {
		written, err := s.readData(counts)
		got := map[string]int{}
		for _, r := range written[counts+"-0"] {
			word := string(r.Key)
			got[word]++
			if string(r.Value) != strconv.Itoa(got[word]) {
				wrong = fmt.Errorf("offset %d counts %s as %s, want %d", r.Offset, word, r.Value, got[word])
				return nil
			}
		}
		further = len(written[counts+"-0"])
		for word, n := range want {
			if got[word] < n {
				return errors.Join(fmt.Errorf("%s is counted %d times of %d", word, got[word], n), err)
			}
			further -= n
		}
		return err
	})
	return further, errors.Join(wrong, err)
}

// checkStreams looks again after the application has stopped, for counts that came late.
func (m *move) checkStreams() error {
	if _, err := m.destination.awaitCounts(); err != nil {
		return err
	}
	if err := m.after.stop(); err != nil {
		return err
	}
	further, err := m.destination.awaitCounts()
	if err == nil && further > 0 {
		return fmt.Errorf("%d words were counted twice", further)
	}
	return err
}
