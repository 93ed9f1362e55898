// Package operator lets a suite run a cluster of kalda init as its operator would: with the commands that the
// how-to pages print, the logins that init has written, and a Prometheus that runs init's job. The suites
// lifecycle and thirty-nodes use it.
package operator
