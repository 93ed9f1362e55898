// Package tool dispatches a command line to one of Kalda's tools. The tools live in a subpackage per
// family, and have the flags, output, error texts and exit codes of Apache's tool of the same name. A tool
// is a function from arguments and a cli.Env to an exit code, so tests can call it directly.
package tool
