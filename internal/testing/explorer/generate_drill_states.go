package explorer

// The kinds of state that a drill takes through its patterns.

func (d *drill) writeTo(topic string) {
	d.add("write client=w%d topic=%s acks=%s timeout=300ms", d.IntN(12), topic, d.oneOf("1 -1 -1"))
	d.waitFor("1ms 10ms")
}

func (d *drill) writeSome(topic string) {
	for range 1 + d.IntN(3) {
		d.writeTo(topic)
	}
}

func (d *drill) sometimesRecreate() {
	if d.percent(50) {
		d.add("recreate topic=r via=%d", d.via)
		d.waitFor("100ms 600ms")
	}
}

func (d *drill) records() {
	d.addTopic("a", "-")
	d.change = func() { d.writeSome("a") }
}

// addSideStates adds some of the kinds of state that need only a topic of their own. Most of a drill's cost
// lies in its faults and pauses, which these share with the main kind.
func (d *drill) addSideStates() {
	if d.percent(50) {
		d.addTopic("d", "-")
		d.addSideState("d", func() {
			d.add("deleterecords topic=d back=%d", d.IntN(2))
			d.waitFor("10ms")
			d.writeSome("d")
		})
	}
	if d.percent(50) {
		d.Cluster = append(d.Cluster, "keys="+d.oneOf("6 12"))
		d.Setup = append(d.Setup, step("topic name=c replicas=%s policy=compact segment=1ms", d.replicas()))
		d.addSideState("c", func() { d.writeSome("c") })
	}
	if d.percent(50) && !d.zooKeeperMode() && !d.hasTopic("r") {
		d.addTopic("r", "recreated")
		d.addSideState("r", func() {
			d.sometimesRecreate()
			d.writeSome("r")
		})
	}
}

func (d *drill) addSideState(topic string, change func()) {
	changeOthers := d.change
	d.targets = append(d.targets, topic)
	d.change = func() {
		change()
		changeOthers()
	}
}

// nextTransaction ends a transaction, may add a whole one, and usually leaves the next open across a fault.
func (d *drill) nextTransaction(id string) {
	d.add("transact client=%s id=%s end=%s", lastProducer(id), id, d.oneOf("commit abort"))
	for range d.IntN(2) {
		d.add("transact client=%s id=%s topics=a end=%s", lastProducer(id), id, d.oneOf("commit abort"))
	}
	if d.percent(85) {
		d.add("transact client=%s id=%s topics=a end=open", lastProducer(id), id)
	}
}

// mixedTransactions interleaves the transactions of two producers with plain records.
func (d *drill) mixedTransactions() {
	d.addTopic("a", "-")
	d.addTopic("transactions", "compact")
	d.lossy = []string{"transactions"}
	d.change = func() {
		for range pick(d.generator, 0, 2, 8, 8) {
			d.writeTo("a")
		}
		d.nextTransaction("x")
		d.nextTransaction("y")
	}
}

// expiringTransactions has two producers take turns, so that one is idle while retention removes its records.
func (d *drill) expiringTransactions() {
	d.addTopic("a", "retention")
	d.addTopic("transactions", "compact")
	d.lossy = []string{"transactions"}
	ending, beginning := "x", "y"
	d.change = func() {
		d.add("transact client=%s id=%s end=%s", lastProducer(ending), ending, d.oneOf("commit abort"))
		d.add("transact client=%s id=%s topics=a end=open", lastProducer(beginning), beginning)
		ending, beginning = beginning, ending
	}
}

// producerEpochs begins with producers that use up their last epochs, in transactions that follow each other
// at once or time out. Later, one producer commits offsets while two others fence each other.
func (d *drill) producerEpochs() {
	d.Cluster = append(d.Cluster, "epoch="+d.oneOf("32764 32765 32765"), "txntimeout=3s", "linger=5ms")
	d.addTopic("a", "-")
	d.addTopic("transactions", "compact")
	d.topics, d.targets = []string{"a"}, []string{d.oneOf("offsets transactions")}
	d.lossy = []string{"transactions", "transactions", "offsets"}
	for _, id := range transactionalIDs {
		for range 8 {
			end := d.oneOf("commit commit abort open open")
			d.add("transact client=%s id=%s %s end=%s", lastProducer(id), id, d.transactionContent(), end)
			if end == "open" {
				d.waitFor("5s")
			} else if d.percent(50) {
				d.waitFor("300ms")
				d.add("read topic=a")
				d.add("read topic=transactions")
				d.waitFor("100ms")
			}
		}
	}
	d.add("verify")
	d.change = func() {
		d.add("transact client=%s id=x offset=a rounds=%d repeat=%d", lastProducer("x"), d.rounds(), 1+d.IntN(4))
		d.add("transact client=%s id=x end=abort", lastProducer("x"))
		for _, rival := range []string{"y", "y2"} {
			d.add("transact client=%s id=y offset=a rounds=%d repeat=%d", rival, d.rounds(), 1+d.IntN(4))
			d.waitFor("1ms 3ms 10ms")
		}
	}
}

func (d *drill) offsets() {
	d.addTopic("a", "-")
	d.addTopic("r", "recreated")
	d.targets, d.lossy = []string{"offsets"}, []string{"offsets"}
	d.chooseCommitSizes()
	d.change = func() {
		d.sometimesRecreate()
		if d.percent(70) {
			d.add("commit client=%s %s version=%s timeout=2s", d.oneOf("g h i"), d.commitContent("r"),
				d.oneOf("9 10"))
		}
	}
}

// shareState has consumers that come and go. One holds records until the next change and then leaves, while
// another acknowledges later ones.
func (d *drill) shareState() {
	d.addTopic("a", "-")
	d.addTopic("shares", "-")
	d.chooseColdInterval()
	d.targets, d.lossy = []string{"shares"}, []string{"shares"}
	holding := false
	d.change = func() {
		holding = !holding
		if !holding {
			d.add("disconnect client=holder")
			d.add("disconnect client=s")
			return
		}
		d.writeSome("a")
		d.add("share client=holder topic=a count=%s ack=keep", d.oneOf("1 3"))
		d.waitFor("60ms")
		for range 1 + d.IntN(2) {
			d.add("share client=s topic=a %s ack=%s", d.shareRange(),
				d.oneOf("accept accept accept release disconnect"))
		}
		d.waitFor("400ms")
	}
}
