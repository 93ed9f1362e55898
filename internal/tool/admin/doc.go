// Package admin holds the tools that administer a cluster: topics, configs, ACLs, delegation tokens,
// features, elections, reassignments, the metadata quorum and transactions.
//
// Scripts parse the output of these tools, so it matches that of Apache's tools, error messages included.
package admin
