// Package released checks that what a user of an earlier release depends on still works: the names in its
// interfaces, and the data that it wrote. It has only tests. Those that start servers need the tag long.
//
// The same tests, run with -record in the source tree of each release, made the files in testdata.
// testdata/README.md lists the files and the commands.
package released
