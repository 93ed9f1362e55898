// Package clustertest runs whole Kafka nodes in one process, on an in-memory network and on disks that lose
// unsynced writes when the power fails. Its test files hold the tests that need more than one node.
//
//	clustertest.Run(t, clustertest.Config{Combined: 3}, func(t *testing.T, c *clustertest.Cluster) {
//		c.CreateTopic("t", 1, 3, "min.insync.replicas=2")
//		c.Produce("t", 0, "a", "b")
//		c.PowerOff(clustertest.LoseUnsynced, c.Leader("t", 0))
//		got := c.Consume("t", 0) // a, b
//	})
//
// # Virtual and real time
//
// Run uses testing/synctest: the clock jumps whenever every goroutine waits, so timeouts cost nothing and an
// overloaded machine causes no elections. New runs on the real clock.
//
// The virtual clock stands still while any goroutine waits for a sync.Mutex, so a test hangs if the holder
// waits for the network or a timer. Use New for a stalled disk and for franz-go's group consumers, which hold
// mutexes in that way. Admin clients, raw requests, consumers without a group and Cluster.Producer work
// under Run.
//
// The nodes' logs are printed when a test fails, or as they are written with the flag -cluster.log.
package clustertest
