// Package zkcli is ZooKeeper's shell, zkCli. It opens one session and runs either the command in its
// arguments or one command per line of input, with the syntax, output and exit codes of Apache's shell.
//
// Results (data, stats, lists and watch events) go to standard output. Errors go to standard error, and so
// does "Created /path", as in Apache's shell. Scripts read both streams.
//
// Where Apache's shell exits with a stack trace, such as on a version that is not a number, this one prints
// the exception's message and continues.
package zkcli
