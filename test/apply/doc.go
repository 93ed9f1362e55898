// Package apply tests `kalda apply` and `kalda export` as processes, against the cluster of `kalda init` and
// against Apache Kafka. It holds the suites apply, apply-apache and apply-scale of test/run.
package apply
