// Package chaos tests a three-node cluster under load while processes, the network, disks and clocks fail.
// Its suites are the group chaos and clock-jumps of test/run.
package chaos
