// Package console tests the web console in Chromium, the alert rules with promtool, and the Grafana dashboard's
// queries in Prometheus. Its suites are console and bench-console of test/run.
package console
