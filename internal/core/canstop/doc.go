// Package canstop decides whether a Kafka node or a ZooKeeper server can stop now.
//
// It can if the other voters are a quorum, and if each of its partitions keeps min.insync.replicas on the
// other brokers. The metadata alone cannot show that, because a dead broker stays in the ISR for seconds. So
// a voter or a replica counts only if it has proved, after the question was asked, that it runs and is up to
// date. What could not be observed makes the answer no.
//
// Some layouts do not survive a stop even when all is well: one or two voters, or a partition with no more
// replicas than its minimum. No wait would change that. The verdict names them, and requires only that their
// other members are up to date.
//
// A verdict reserves nothing: two callers that ask about different nodes at once can both get a yes.
package canstop
