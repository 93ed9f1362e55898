// Package balance implements the options and the output of `kalda balance` and `kalda decommission`. The work
// itself is done by package balancer.
package balance
