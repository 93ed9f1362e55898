// Package obs provides a node's logs and metrics: counters, gauges and histograms under the names that
// operators of Apache Kafka know.
//
// A metric is an atomic field in the struct that updates it, and the Registry only points to it. Names are
// rendered, and the Prometheus library is set up, only when /metrics is scraped. So a metric costs nothing at
// startup, and one atomic addition for each update.
//
// Names are those of the usual JMX exporter rules:
// kafka.server:type=BrokerTopicMetrics,name=MessagesInPerSec,topic=x becomes
// kafka_server_brokertopicmetrics_messagesin_total{topic="x"}.
package obs
