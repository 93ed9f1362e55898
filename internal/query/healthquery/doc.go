// Package healthquery collects the observations that core/health judges. The doctor and the nodes use the
// same Collector; they differ only in where the metadata comes from, and in whose name they connect.
//
// It uses Kafka's ordinary requests and ZooKeeper's four-letter words, so it also works on Apache's servers.
// Kalda's nodes add a health.Report: in the tagged field tags.Health, or as the answer to the word hlth.
//
// Nodes are asked in parallel, and every call has a timeout. A healthy broker gets two requests. If there
// are mirrors, one broker is also asked for their status. The survey of the groups costs more, and
// consumers.go bounds it. For its metrics, a node examines only its own share of the brokers and the groups.
//
// A collector sees the cluster through one listener. Nodes test only the inter-broker addresses, and to the
// doctor a broker that lacks the bootstrap server's listener is down. In ZooKeeper mode nothing shows whether
// a registered broker runs, so one that refuses connections counts as unresponsive.
package healthquery
