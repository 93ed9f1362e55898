// Package registrybench measures the schema registry in a real process. It is the suite bench-registry of
// test/run.
package registrybench
