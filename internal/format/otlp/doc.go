// Package otlp decodes the metrics that Kafka's clients push (KIP-714), which are OpenTelemetry's MetricsData
// message, version 1. It extracts only names, labels and values, and skips the rest, such as exemplars and
// units. A histogram becomes two points, its count and its sum.
package otlp
