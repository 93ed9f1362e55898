// Package curator runs the tests that Apache Curator publishes against Kalda's servers. The classes in the folder java
// replace Curator's embedded server with Kalda's processes. Its suite is curator-tests of test/run.
package curator
