// Package health decides what is wrong with a Kafka cluster or a ZooKeeper ensemble. The doctor, the web
// console, the metric kalda_health_finding and the alerts all show its findings.
//
// Facts flow in three steps:
//
//  1. Each node feeds samples to a Tracker, and describes itself in a Report.
//  2. Package query/healthquery gathers the reports and the metadata in a Cluster or an Ensemble.
//  3. Their method Findings applies the rules.
//
// Two principles shape the rules. A finding names a cause, and what follows from it becomes its symptom: a
// dead broker is one finding, however many partitions it takes down. And a missing observation is never taken
// for a good one: unless another finding explains the gap, it is reported as CheckIncomplete.
//
// Some findings are about the margin that is left: nothing has failed, but a restart, a change of leader, one
// loss or the passing of time would cause a failure. They explain no other finding.
//
// To add a finding, give it a name and an effect in names.go, a rule, a heading in docs/runbooks.md, an alert
// in packaging/prometheus, and a drill in test/drills.
package health
