package main

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/kalda/kalda/test/launch"
)

// measurePerfTools runs Apache's producer and consumer performance tools against each node.
func measurePerfTools(env *launch.Env) error {
	nodes, err := startNodes(env, settings)
	if err != nil {
		return err
	}
	time.Sleep(30 * time.Second)
	for _, n := range nodes {
		kib, errMemory := n.ResidentKiB()
		report(0, n, "idle", float64(kib), "kB")
		err = errors.Join(err, errMemory)
	}
	for round := 1; round <= *rounds; round++ {
		for text := range strings.FieldsSeq(*cases) {
			for _, n := range nodes {
				if err := errors.Join(err, runPerfCase(n, round, text)); err != nil {
					return err
				}
			}
		}
	}
	return err
}

func runPerfCase(n *launch.Kafka, round int, text string) error {
	var acks, codec string
	var bytes int
	if _, err := fmt.Sscan(strings.ReplaceAll(text, ":", " "), &acks, &bytes, &codec); err != nil || bytes <= 0 {
		return fmt.Errorf("case %q is not ACKS:SIZE:CODEC", text)
	}
	// measure runs a tool, and reports the number that a pattern finds in its last line.
	measure := func(name, tool, pattern string) error {
		libs, errJars := n.Env.Jars(launch.LatestKafka)
		out, err := n.Env.Output("", []string{"LIBS=" + libs}, append([]string{n.Env.ApacheScript()}, strings.Fields(
			fmt.Sprintf("%s --bootstrap-server %s --topic bench-%s-%d-%s-%d --num-records %d",
				tool, n.Address(), acks, bytes, codec, round, cmp.Or(*size, 100)*1e6/bytes))...)...)
		found := regexp.MustCompile(pattern + `.*\n\z`).FindStringSubmatch(out)
		if errJars != nil || err != nil || found == nil {
			return errors.Join(errJars, err, fmt.Errorf("%s printed no rate:\n%s", name, out))
		}
		rate, err := strconv.ParseFloat(found[1], 64)
		report(round, n, fmt.Sprint(name, "-", bytes, "-", codec), rate, "records/s")
		return err
	}
	err := measure("produce-acks-"+acks, fmt.Sprintf("kafka-producer-perf-test --command-property acks=%s compression.type=%s "+
		"--record-size %d --throughput -1", acks, codec, bytes), `, ([\d.]+) records/sec`)
	if err == nil && acks != "1" {
		err = measure("consume", "kafka-consumer-perf-test --timeout 60000", `(?m)^(?:[^,\n]*, ){9}([\d.]+)`)
	}
	cpu, errCPU := n.CPU()
	report(round, n, "cpu", cpu.Seconds()*1e3, "ms")
	return errors.Join(err, errCPU)
}
