// Package balance plans the moves of a Kafka cluster's existing replicas, and their order. It sees only what
// the admin protocol tells, as a Cluster, so it works for Apache's brokers too.
//
// NewPlan returns at most one Move for each partition. Its goals, of which a later one never worsens an
// earlier one, are: empty the brokers to be drained; replace the replicas of failed disks; spread each
// partition over the racks; bring disks under the limit; even out each topic's replicas, then all replicas,
// then bytes, then each topic's preferred leaders, then all of them. Every step improves one goal strictly,
// so a plan is finite, and so is a series of plans.
//
// A move keeps the number of replicas, does not lower the number of racks, and fits its destination even if
// no other move has freed space yet. The moves of a plan can therefore run in any order, or only in part.
//
// An Executor turns successive views of a cluster into Actions: throttles to set, moves to cancel and start,
// leaders to elect, throttles to remove. It needs no storage of its own, because it marks its moves and
// throttles in the cluster's configuration (see throttles.go). It never changes a reassignment or a throttle
// that lacks the mark, and never cancels a move whose new replicas may be the only ones in sync.
//
// A Loop runs one Executor without end, and decides what nobody is there to decide: when a broker counts as
// dead, and when it is better to do nothing.
package balance
