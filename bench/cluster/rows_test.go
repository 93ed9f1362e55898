//go:build linux

package main

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestRowNames(t *testing.T) {
	known := append(strings.Fields(`consume slow-consumers tls-slow-consumers moves moves-10mb start-1
		start-10000 growth-groups zk-produce-64k zk-produce-sync zk-consume zk-latency zk-takeover-10000
		single-produce-one single-produce-100b single-produce-lz4 single-latency tls-single-consume
		acls-single-produce-sync partitions-100000 rtt20-bulk-1 rtt2-refill-12 saturated silent-broker
		rtt2-fsync5-both-synced-small-writes fsync600-kill-controller rtt20-transactions`), defaultRows...)
	if _, err := selectRows(known); err != nil {
		t.Error(err)
	}
	for name := range strings.FieldsSeq("synced- produce-sync-0 produce-sync-x partitions-150 tls-java-group") {
		if _, err := selectRows([]string{name}); err == nil {
			t.Errorf("%s was accepted", name)
		}
	}
	r := rowNamed("both-synced-tls-single-produce-sync-300")
	if r.durability != bothSynced || r.security != withTLS || r.nodes != 1 || r.load != "produce-sync-300" {
		t.Errorf("got %+v", r)
	}
}

func TestSteadyRows(t *testing.T) {
	rows, err := selectRows(strings.Fields("steady-keyed-1500 init-steady-bulk-backlog-5000 steady-java-500"))
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{"steady-keyed", "steady-bulk", "steady-java"} {
		if r := rows[i]; r.load != want || !r.steadyLoad || r.javaClients != (want == "steady-java") {
			t.Errorf("row %s = %+v; want the warm-up of %s, with Java's clients only by name", r.name, r, want)
		}
	}
	for name := range strings.FieldsSeq("steady-keyed steady-bulk-0 steady-bulk-retention init-steady-java-500") {
		if _, err := selectRows([]string{name}); err == nil {
			t.Errorf("%s was accepted; want an error", name)
		}
	}
}

func TestBriefRow(t *testing.T) {
	r := rowNamed("brief-init-steady-keyed-750")
	if !strings.HasPrefix(r.name, "brief-") || r.security != withInit || r.rounds != 3 || r.duration != briefDuration {
		t.Errorf("got %+v; want the whole name, the cluster of init, and 3 rounds of %v", r, briefDuration)
	}
}

func TestPooledFiguresWeighEveryRecordAlike(t *testing.T) {
	var pooled steadyTimes
	for _, round := range [][]time.Duration{
		slices.Repeat([]time.Duration{time.Second}, 20), slices.Repeat([]time.Duration{time.Millisecond}, 9980),
	} {
		pooled.add(steadyTimes{consumed: round, offered: round})
	}
	got := pooled.pooledFigures()
	for _, want := range []figure{{"pooled p99.5 ms", 1}, {"pooled p99.9 ms", 1000}} {
		if !slices.Contains(got, want) {
			t.Errorf("pooledFigures() = %v; want %v among them", got, want)
		}
	}
}

func TestFleetRows(t *testing.T) {
	rows, err := selectRows([]string{"init-produce-sync-12", "init-fleet", "fleet-ends-7200"})
	if err != nil || len(rows) != 10 {
		t.Fatalf("%d rows: %v", len(rows), err)
	}
	if r := rows[1]; r.name != "init-fleet-apps" || r.security != withInit || r.fleetPartitions() != 720 {
		t.Errorf("got %+v", r)
	}
	if r := rows[9]; !r.steadyLoad || r.fleetPartitions() != 7200 {
		t.Errorf("got %+v", r)
	}
	if mix := newFleetMix(rows[8:]); len(mix) != 1 || mix[0].name != "ends" {
		t.Errorf("two rows of ends are warmed up with %+v", mix)
	}
	for name := range strings.FieldsSeq(`fleet-apps-7200 fleet-ends-12 fleet-ends-1000 rtt2-fleet single-fleet
		acls-fleet init-java-group init-single-produce-one init-zk-produce-sync`) {
		if _, err := selectRows([]string{name}); err == nil {
			t.Errorf("%s was accepted", name)
		}
	}
}
