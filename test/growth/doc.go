// Package growth checks how Kalda's costs grow with the size of a cluster. It is the suite growth of test/run,
// and needs Linux's /proc.
//
// A dimension is something that can be large, such as the number of topics. The suite sets each one up twice,
// on real processes, and the second time at ten times the size. Each row of the dimension then measures one
// piece of work at both sizes:
//
//	one operation, such as creating a topic    may cost twice as much
//	work on everything, such as listing them   may cost twelve times as much
//
// A row that misses its aim is an exception. It has a reason and a looser bound in exceptions_test.go, so that
// a worse order of growth still fails. With -v, test/run shows the table of all costs, and -only
// names the dimensions to run.
//
// No row measures elapsed time, so that the suite passes on a busy machine. Most rows count bytes or system
// calls. A search that allocates nothing shows only in the CPU time, so the rows that look for one repeat
// their operation, alternate between the two sizes, and take the least of several rounds.
//
// A measurement ends when the server has no running thread. Work that a timer starts later shows only in the
// rows of idle servers.
package growth
