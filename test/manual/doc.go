// Package manual runs the shell blocks of the README, the tutorial and the how-to pages as they are printed.
// It is the suite manual of test/run. The suite drills runs those of the runbooks. The suite
// previous-manual runs the previous release's pages and scripts on today's binary.
//
// Each page gets its own network and PID namespaces, in which only loopback exists. A machine such as kafka1
// is a shell with its own loopback address, working folder, /tmp and /var. The guides run on the cluster of
// kalda init, except those about ZooKeeper mode, migration and files that are written by hand.
//
// A script in testdata, named after the page, plays the reader. It takes the page's blocks in order, does what
// the prose between them asks for, and checks the outcome. Each line is one step:
//
//	on MACHINE...     the following steps run on each of these machines in turn
//	paste TEXT        runs the next block, which must contain TEXT; each of its commands must succeed
//	warns TEXT        the same, but a command may exit with 1, as the doctor does for a warning
//	repeat TEXT       pastes the next block until the outcome is right
//	serve TEXT        starts the next block, whose last command is a server
//	skip TEXT => WHY  leaves the next block out, and counts it
//	do COMMAND        runs a command, which may use the functions of testdata/reader.sh
//	await COMMAND     repeats a command until the outcome is right
//	after PAGE N      takes the first N steps of another page's script
//
// A step that runs something may end with "=> PATTERN", a regular expression that its output must match.
// A plain go test checks that the scripts cover every block, and that the keys in the pages exist.
package manual
