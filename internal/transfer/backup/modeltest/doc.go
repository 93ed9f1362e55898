// Package modeltest compares backups with a model of their cluster, over days of virtual time.
//
// The brokers and the commands are the real ones. The model knows only what its clients wrote and when, and
// the log starts that the brokers report. A seed fixes the steps, but not the order in which goroutines run.
//
// Each step lets some hours pass, uses the cluster, and then backs it up, prunes or damages the store. After
// that, each backup that verifies is restored three times: by its id, up to its end, and up to a later time.
package modeltest
