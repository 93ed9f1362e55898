package main

import (
	"slices"
	"strings"
)

// level is a fixed list of suites. Each runs in its short form and with the same seed, so that a level checks the
// same on every day and machine. A level names suites and other levels, but no groups, whose short forms have
// fewer members.
type level struct{ name, members string }

const (
	levelAll  = "all"
	levelSeed = 1
)

var levels = []level{{"ci", ciMembers}, {levelAll, allMembers}}

// .ci/run calls the command of the suite quick, and then runs these. Among the suites that run side by side, the
// longest come first, so that the jobs end at about the same time.
const ciMembers = `
	lint
	zkmode-28 zkmode-dist lifecycle chaos-kraft chaos-zkmode chaos-blackouts mixed-44 mirror-44 failover
	kubernetes rollback-cluster rollback-ensemble migrate-kalda clock-jumps mixed-secure zk-mixed secured-zk
	linearizability-ensemble linearizability-standalone drills behaviour manual previous-manual backup
	backup-file balancing growth tiered-file start-scripts exactly-once recipes raftkv apply
	java-clients confluent kafka-python kafkajs kcat sarama franz-go secured-kafka
	zk-java curator zk-c kazoo zk-node go-zookeeper
	cover explore-kafka explore-zookeeper
	long race-data-path`

const allMembers = `
	quick ci
	curator-tests containers arm64 reproducible deb rpm chart
	mixed-39 mixed-40 mixed-41 mixed-42 mixed-43 mixed-snapshots mirror-28 kafka-39-on-zk
	zkmode-39 zkmode-tools zkmode-on-zk migrate-28 migrate-online rollback-folders rollback-features
	chaos-canary lifecycle-oracles thirty-nodes memory-cgroup backup-s3 tiered-s3 tiered-mixed console
	streams streams-backups streams-groups flink spring serializers secured-kafka-java secured-serializers
	java-smoke java-tools java-groups java-share apply-apache apply-zkmode apply-scale
	disk-from-kalda disk-from-apache zk-disk-from-kalda zk-disk-from-apache compaction
	differential kafka-responses zk-differential zk-words schema-formats avro avro-confluent
	acl logins strimzi strimzi-verdicts key-stores security-parsers security-zk secured-zk-c-go
	released-formats sim sim-zab disk-faults embed-leaks
	memory-limit stress race-clusters race-packages canaries-kafka canaries-zookeeper
	bench-tiered bench-console bench-registry bench-raft`

func isLevel(name string) bool {
	return slices.ContainsFunc(levels, func(l level) bool { return l.name == name })
}

func (l level) suites() ([]spec, error) {
	members, err := choose(strings.Fields(l.members), true)
	for i := range members {
		members[i].defaultSeed = levelSeed
	}
	return members, err
}
