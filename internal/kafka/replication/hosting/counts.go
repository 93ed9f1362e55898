package hosting

// Counts summarizes the hosted partitions. The ISR figures cover the partitions that this broker leads.
type Counts struct {
	Partitions, Leaders, CatchingUp, Offline            int
	UnderReplicated, UnderMinISR, AtMinISR, Reassigning int
}

// Counts counts the partitions.
func (h *Host) Counts() (c Counts) {
	count := func(n *int, condition bool) {
		if condition {
			*n++
		}
	}
	for p := range h.Table().Partitions() {
		c.Partitions++
		count(&c.Offline, p.Offline())
		count(&c.CatchingUp, p.Role().CatchingUp)
		if r := p.Role(); r.Leading {
			c.Leaders++
			count(&c.UnderReplicated, len(r.ISR) < len(r.Replicas)-len(r.Adding))
			count(&c.UnderMinISR, p.UnderMinISR())
			count(&c.AtMinISR, p.AtMinISR())
			count(&c.Reassigning, len(r.Adding)+len(r.Removing) > 0)
		}
	}
	return c
}
