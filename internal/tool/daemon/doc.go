// Package daemon holds the tools that start and stop servers on this machine.
package daemon
