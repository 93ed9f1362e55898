package explorer

import (
	"fmt"
	"math/rand/v2"
)

// A drill is a schedule with one kind of state and a few long patterns of faults, which independent steps
// would hardly ever form. Every pattern can meet every kind of state. The checks follow each round, before
// later writes can hide what it has broken.

// drillInterval says which seeds give a drill.
const drillInterval = 4

// drill generates one. Each of its three brokers has a replica of every topic.
type drill struct {
	*generator
	target string // the topic that holds the state
	change func() // adds a request that changes the state
}

func generateDrill(seed uint64) Schedule {
	d := &drill{generator: &generator{Rand: rand.New(rand.NewPCG(seed, 5))}, target: "a"}
	mode, controllers := d.oneOf("elr elr noelr zookeeper"), 1
	states := []func(){d.records, d.deletions, d.compactedRecords, d.transactions, d.transactions}
	if mode == "zookeeper" {
		controllers = 0
	} else {
		states = append(states, d.offsets, d.shareState)
	}
	d.brokers = []int{controllers + 1, controllers + 2, controllers + 3}
	d.Cluster = step("cluster mode=%s controllers=%d brokers=3 txn=%s minisr=2 lag=10s", mode, controllers,
		d.oneOf("1 2"))
	d.addTopic("offsets", "compact")
	pick(d.generator, states...)()
	patterns := []func(a, b, c int){d.dwindle, d.electLaggard, d.divergeAndCrash, d.crashTwice}
	for range 2 {
		for _, i := range d.Perm(len(patterns)) {
			order := d.Perm(len(d.brokers))
			a, b, c := d.brokers[order[0]], d.brokers[order[1]], d.brokers[order[2]]
			d.transferTo(a)
			patterns[i](a, b, c)
			d.add("verify")
		}
	}
	return d.Schedule
}

func (d *drill) waitFor(choices string) { d.add("wait for=%s", d.oneOf(choices)) }

func (d *drill) work() {
	d.change()
	d.waitFor("100ms")
}

func (d *drill) transferTo(broker int) {
	d.add("transfer topic=%s node=%d", d.target, broker)
	d.waitFor("600ms")
}

func (d *drill) end(broker int, how string) {
	d.endings = how
	d.endProcesses(fmt.Sprint(broker), "")
}

// The kinds of state.

func (d *drill) writeOne() {
	d.add("write client=w%d topic=a timeout=300ms", d.IntN(8))
	d.waitFor("10ms")
}

func (d *drill) records() {
	d.addTopic("a", "-")
	d.change = d.writeOne
}

func (d *drill) deletions() {
	d.addTopic("a", "-")
	d.change = func() {
		d.writeOne()
		d.writeOne()
		d.add("deleterecords topic=a back=%d", d.IntN(3))
	}
}

func (d *drill) compactedRecords() {
	d.Cluster = append(d.Cluster, "segment=1ms")
	d.addTopic("a", "compact")
	d.change = func() {
		for range 1 + d.IntN(3) {
			d.writeOne()
		}
	}
}

// transactions usually ends one transaction and begins the next, so that each spans a fault.
func (d *drill) transactions() {
	d.addTopic("a", d.oneOf("- retention"))
	d.addTopic("transactions", "compact")
	d.change = func() {
		d.add("transact client=%s id=x end=%s", lastProducer("x"), d.oneOf("commit abort"))
		if d.percent(70) {
			d.add("transact client=%s id=x topics=a end=open", lastProducer("x"))
		}
	}
}

func (d *drill) offsets() {
	d.addTopic("a", "-")
	d.addTopic("r", "recreated")
	d.target = "offsets"
	d.change = func() {
		if d.percent(50) {
			d.recreate()
			d.waitFor("600ms")
		}
		if d.percent(70) {
			d.add("commit client=%s topic=r version=%s timeout=2s", d.oneOf("g h i"), d.oneOf("9 10"))
		}
	}
}

func (d *drill) shareState() {
	d.addTopic("a", "-")
	d.addTopic("shares", "-")
	d.target = "shares"
	d.change = func() {
		d.writeOne()
		d.share()
		d.waitFor("10ms 300ms")
		d.share()
	}
}

// The patterns. Broker a leads at first.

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

// electLaggard elects a replica that has missed the latest metadata, or the latest records.
func (d *drill) electLaggard(a, b, c int) {
	d.add("cut node=%d from=%s", b, d.oneOf("quorum brokers"))
	d.work()
	d.work()
	d.transferTo(b)
	if d.percent(50) {
		return
	}
	d.work()
	d.end(b, "kill stop")
	d.add("heal")
	d.waitFor("25s")
	d.add("read topic=a isolation=uncommitted")
	d.waitFor("100ms")
	d.add("kill node=%d,%d", a, c)
	d.waitFor("1s 20s")
}

// divergeAndCrash gives a leader a tail of its own, and crashes it while or after it truncates that.
func (d *drill) divergeAndCrash(a, b, c int) {
	d.work()
	d.add("cut node=%d from=%s", a, pick(d.generator, "brokers", fmt.Sprint(b)))
	d.waitFor("600ms")
	d.work()
	d.work()
	d.waitFor("1ms 6s")
	d.add("trigger node=%d on=truncate ops=%d restart=1ms", c, d.IntN(6))
	d.addTrigger(fmt.Sprint(a), "truncate", 0)
	d.add("reset node=%d", b)
	d.transferTo(b)
	d.work()
	d.add("heal")
	d.waitFor("3s")
	d.work()
}

// crashTwice crashes a replica that has changed since its checkpoints, and again after it has stood idle.
func (d *drill) crashTwice(a, b, _ int) {
	victim := pick(d.generator, a, b)
	d.work()
	d.waitFor("6s")
	d.add("slowsync node=%d delay=%s", victim, d.oneOf("4ms 2s"))
	d.work()
	if d.percent(50) {
		d.add("kill node=%d restart=1ms", victim)
	} else {
		d.add("poweroff node=%d seed=%d restart=1ms", victim, 2+d.IntN(1000))
	}
	d.waitFor("3s 25s 25s")
	d.end(victim, "kill stop")
}
