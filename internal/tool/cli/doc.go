// Package cli holds what all tools share: the process environment, usage errors, subcommands and the version.
package cli
