// Package quickstart follows the usual tutorial for ZooKeeper mode, with the folder that make dist creates. Its
// suites are zkmode-dist, zkmode-tools and zkmode-on-zk of test/run.
package quickstart
