//go:build processes

package kubernetes

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kalda/kalda/test/cluster/history"
	"github.com/kalda/kalda/test/launch"
)

const (
	partitions = 6
	// The keys from 0 to loadKeys-1 reach every partition, and each is sent several times a second.
	loadKeys = 12
	loadRate = 48

	clientProperties = "enable.idempotence=true\nretries=2147483647\ndelivery.timeout.ms=600000\n"
)

// load is a pod that writes increasing numbers with acks=all, and logs each acknowledgement.
type load struct {
	*release
	pod     string
	checked int // how many acknowledgements earlier steps have seen
}

type ack struct {
	Name, Value       string
	Partition         int
	Offset, Timestamp int64
}

func (r *release) startLoad() *load {
	r.awaitOutput(r.kafkaTool(fmt.Sprint("topics --create --topic load --partitions ", partitions)), "Created|exists")
	args := fmt.Sprintf("verifiable-producer --topic load --acks -1 --throughput %d --repeating-keys %d", loadRate, loadKeys)
	l := &load{release: r, pod: r.startClient(r.kafkaTool(args)...)}
	r.await(func() error {
		var log string
		if err := r.api.Get(l.pod+"/log", &log); err != nil || log != "" {
			return err
		}
		return errors.New("the producer has not started")
	})
	l.step("installation")
	return l
}

// acks fails the test if a write has failed.
func (l *load) acks() (acks []ack) {
	var log string
	l.must(l.api.Get(l.pod+"/log", &log))
	mustNotFail := regexp.MustCompile(`producer_send_error.*`)
	if failure := mustNotFail.FindString(log); failure != "" {
		l.T.Fatal(failure)
	}
	for line := range strings.Lines(log) {
		var a ack
		if json.Unmarshal([]byte(line), &a) == nil && a.Name == "producer_send_success" {
			acks = append(acks, a)
		}
	}
	return acks
}

// step waits until every partition takes writes. It reports the longest time between two acknowledgements of
// one partition since the previous step. Without any pause that is up to 250 ms.
func (l *load) step(name string) {
	l.T.Helper()
	acks := l.acks()
	before := len(acks)
	l.must(launch.Poll(l.Ctx, 5*time.Minute, time.Second, func() error {
		acks = l.acks()
		written := map[int]bool{}
		for _, a := range acks[before:] {
			written[a.Partition] = true
		}
		if len(written) < partitions {
			return fmt.Errorf("after %s, only these partitions take writes: %v", name, written)
		}
		return nil
	}))
	var longest int64
	last := map[int]int64{}
	for i, a := range acks {
		if previous, ok := last[a.Partition]; ok && i >= l.checked {
			longest = max(longest, a.Timestamp-previous)
		}
		last[a.Partition] = a.Timestamp
	}
	l.checked = len(acks)
	loadAverage, _ := os.ReadFile("/proc/loadavg")
	l.passed("%s: longest pause %d ms; load average here %.4s", name, longest, loadAverage)
}

// stop ends the load, and returns all acknowledgements.
func (l *load) stop() []ack {
	acks := l.acks()
	l.must(l.api.Delete(l.pod))
	if !slices.ContainsFunc(acks, func(a ack) bool { return a.Value == "0" }) {
		l.T.Fatal("the producer's log has been rotated, so its first records cannot be checked")
	}
	return acks
}

// verify checks that each acknowledged record is at its offset, and that none is there twice or out of order.
func (r *release) verify(acks []ack) {
	var acknowledged []history.Record
	for _, a := range acks {
		at := history.Position{Partition: strconv.Itoa(a.Partition), Offset: a.Offset}
		acknowledged = append(acknowledged, history.Record{Position: at, Value: a.Value})
	}
	consumer := r.startClient(r.kafkaTool("console-consumer --strict --topic load --from-beginning --formatter-property print.partition=true --formatter-property print.offset=true")...)
	defer r.api.Delete(consumer)
	r.await(func() error {
		var log string
		if err := r.api.Get(consumer+"/log", &log); err != nil {
			return err
		}
		found := history.CheckNumbered(acknowledged, printedRecords(log))
		if found[history.Lost] != nil && len(found) == 1 { // The consumer may not have reached them yet.
			return fmt.Errorf("%w; the consumer's log begins with %.300s", found.Err(), log)
		}
		r.must(found.Err())
		return nil
	})
	r.passed("all %d acknowledged records are at their offsets", len(acks))
}

// printedRecords returns each record once, because a consumer that has left its group prints some again.
func printedRecords(log string) (records []history.Record) {
	seen := map[history.Record]bool{}
	line := regexp.MustCompile(`Partition:(\d+)\tOffset:(\d+)\t(\d+)\n`)
	for _, match := range line.FindAllStringSubmatch(log, -1) {
		offset, _ := strconv.ParseInt(match[2], 10, 64)
		r := history.Record{Partition: match[1], Offset: offset, Value: match[3]}
		if !seen[r] {
			seen[r] = true
			records = append(records, r)
		}
	}
	return records
}
