// Package balance is `kalda balance` and `kalda decommission`: the options and the output of server/balancer.
package balance
