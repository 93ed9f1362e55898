package explorer

import "fmt"

// The patterns of faults in a drill. Broker a leads at first.

// dwindle ends the replicas one by one. They return one by one, and may restart while they wait.
func (d *drill) dwindle(a, b, c int) {
	for _, follower := range []int{c, b} {
		d.work()
		d.end(follower, "stop stop stop kill")
	}
	d.work()
	d.end(a, "kill poweroff poweroff")
	d.waitFor("1s 20s 20s")
	for _, broker := range pick(d.generator, []int{a, c}, []int{a, b}, []int{b, c}, []int{b, a}) {
		d.add("start node=%d", broker)
		d.waitFor("3s 12s")
		if d.percent(50) {
			d.add("%s node=%d restart=1ms", d.oneOf("kill stop"), broker)
			d.waitFor("3s 35s")
		}
	}
}

// isolate cuts a broker off, and waits until no parked fetch can carry anything over.
func (d *drill) isolate(broker int, from string) {
	d.add("cut node=%d from=%s", broker, from)
	d.waitFor("600ms")
}

// electLaggard elects a replica that has missed the latest metadata.
func (d *drill) electLaggard(_, b, _ int) {
	d.isolate(b, "quorum")
	d.work()
	d.work()
	d.transferTo(b)
}

// electAfterRestart leaves the partition to a follower that has restarted, and has not fetched since.
func (d *drill) electAfterRestart(a, b, c int) {
	d.end(c, "stop")
	d.work()
	d.waitFor("1ms 1s")
	d.add("cut node=%d from=brokers", b)
	d.add("%s node=%d restart=1ms", d.oneOf("kill kill stop"), b)
	d.end(a, "kill stop")
	d.waitFor("3s 25s")
}

// divergeAndCrash gives a leader a tail of its own, and crashes it while or after it truncates that.
func (d *drill) divergeAndCrash(a, b, c int) {
	d.work()
	d.isolate(a, pick(d.generator, "brokers", fmt.Sprint(b), fmt.Sprint(b), fmt.Sprint(b)))
	d.work()
	d.work()
	d.waitFor("1ms 6s")
	for _, broker := range []int{a, c} {
		d.add("trigger node=%d on=truncate topic=%s ops=%d crash=%s restart=1ms", broker, d.someTarget(),
			d.IntN(8), d.oneOf("kill kill power"))
	}
	d.add("reset node=%d", b)
	d.transferTo(b)
	if d.percent(50) {
		d.work()
	}
	d.add("heal")
	d.waitFor("3s")
	d.work()
}

// rotateLeaders lets each replica lead while one is cut off from the others. Some then crash, before or just
// after their logs are reconciled.
func (d *drill) rotateLeaders(a, b, c int) {
	d.isolate(b, "brokers")
	d.work()
	d.transferTo(b)
	d.work()
	d.transferTo(c)
	d.waitFor("6s 18s 18s")
	d.observe()
	if d.percent(50) {
		d.work()
		d.add("trigger node=%d on=truncate delay=%s restart=1ms", b, d.oneOf("20ms 300ms"))
		d.add("heal")
		d.waitFor("3s")
		return
	}
	d.add("kill node=%d,%d,%d", a, b, c)
	d.waitFor("1s 20s")
}

// leadAlone restarts a leader whose followers are down. It then loses its disk, with all that only it had.
func (d *drill) leadAlone(a, b, c int) {
	d.work()
	d.waitFor("6s")
	d.add("stop node=%d,%d", b, c)
	d.work()
	d.work()
	d.add("kill node=%d restart=1ms", a)
	d.waitFor("12s")
	d.observe()
	d.add("%s node=%d", d.oneOf("wipe wipe poweroff"), a)
}

// crashTwice crashes a replica that has changed since its checkpoints, and again after it has stood idle.
func (d *drill) crashTwice(a, b, _ int) {
	victim := pick(d.generator, a, b)
	d.work()
	if d.percent(70) { // Only a clean stop brings every checkpoint up to date.
		d.add("stop node=%d restart=1ms", victim)
	}
	d.waitFor("1s 6s")
	d.work()
	d.add("kill node=%d restart=%s", victim, d.oneOf("1ms 12s"))
	d.waitFor("3s 25s 25s")
	d.end(victim, "kill stop")
}

// loseUnsynced cuts the power of a replica whose disk has fallen behind.
func (d *drill) loseUnsynced(a, b, _ int) {
	victim := pick(d.generator, a, b)
	d.work()
	d.waitFor("6s")
	d.add("slowsync node=%d delay=2s", victim)
	d.work()
	d.work()
	d.add("poweroff node=%d seed=%d", victim, 2+d.IntN(1000))
}

// interrupt makes the leader refuse the other nodes for a moment, so that new requests overtake the retries
// of older ones.
func (d *drill) interrupt(a, _, _ int) {
	for range 4 {
		d.work()
		d.add("refuse node=%d", a)
		d.work()
		d.waitFor("1500ms 2500ms")
		d.add("heal")
		d.work()
		d.waitFor("2s")
	}
}

// stayAway keeps a replica down while the others go on for longer than retention and compaction take.
func (d *drill) stayAway(_, b, _ int) {
	d.work()
	d.end(b, "kill stop")
	for range 3 {
		d.work()
		d.observe()
		d.waitFor("3s 12s")
	}
	d.waitFor("12s")
}
