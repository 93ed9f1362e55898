// Package daemon holds the tools that format, start, stop and check servers on this machine.
package daemon
