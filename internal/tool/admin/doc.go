// Package admin holds the tools that administer a cluster: topics, configs, features, reassignments, the
// metadata quorum and transactions.
package admin
