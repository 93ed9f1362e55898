// Package slow gives unmodified servers a long network link and a slow disk, on Linux. Both delays can change
// while the servers run, and neither affects a process that the benchmark has not started.
package slow
