// Package console tests the web console in Chromium, the alert rules with promtool and the Grafana dashboard's
// queries in Prometheus, against real processes. The tests are behind the build tag "processes":
//
//	make console        the tests; SHOTS=DIR keeps a screenshot of each page
//	make bench-console  each page and a scrape with 10,000 partitions and 1,000 groups; a search; idle memory
package console
