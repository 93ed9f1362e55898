// Package memory overloads a node that has kalda.memory.limit set: with more produce requests than it can write,
// thousands of silent connections and incomplete requests, and consumers that do not read. The node's resident
// memory must stay below the limit, and a probe on another connection must be served all the time. Its suite is
// memory-limit of test/run.
//
// The suite memory-cgroup runs Kafka nodes and ZooKeeper servers under a limit of 128 MiB that the kernel
// enforces, and checks the results of their heaviest work.
package memory
