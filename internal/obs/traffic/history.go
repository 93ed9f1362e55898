package traffic

import "time"

// A History has one sample for each HistoryStep, and covers 15 minutes.
const (
	HistoryStep      = intervalsPerStep * Interval
	HistorySteps     = 90
	intervalsPerStep = 5
)

// History is the past traffic of one topic on one broker.
type History struct {
	Broker int32 `json:"broker"`
	// Rates has one sample for each finished step, the oldest first. It is shorter than HistorySteps only if the
	// broker has not run for that long.
	Rates []Rates `json:"rates"`
	// Now is the topic's row of the same Report.
	Now Rates `json:"now"`
}

// pastCounts holds the counts of one partition for each step, in about 1 KiB. Steps are numbered from 0. As
// in a ring, old counts are dropped by the next use, so an idle partition costs no work.
type pastCounts struct {
	step     int64  // the one that is being counted
	open     Counts // of that step
	finished [HistorySteps]struct{ records, bytesIn, bytesOut float32 }
}

// advance finishes the steps before the given one.
func (p *pastCounts) advance(step int64) {
	if step-p.step > HistorySteps {
		*p = pastCounts{step: step}
	}
	for p.step < step {
		slot := &p.finished[p.step%HistorySteps]
		slot.records = float32(p.open.Records)
		slot.bytesIn = float32(p.open.BytesIn)
		slot.bytesOut = float32(p.open.BytesOut)
		p.step, p.open = p.step+1, Counts{}
	}
}

func (p *pastCounts) add(interval int64, c Counts) {
	p.advance(interval / intervalsPerStep)
	p.open.add(c)
}

// History adds up the past rates of some partitions, as in History.Rates.
func (l *Ledger) History(partitions []*Window) []Rates {
	step := l.interval.Load() / intervalsPerStep
	rates := make([]Rates, min(step, HistorySteps))
	for _, w := range partitions {
		w.addPastTo(rates, step)
	}
	return rates
}

// addPastTo adds the rates of the steps that come just before step.
func (w *Window) addPastTo(rates []Rates, step int64) {
	const seconds = float64(HistoryStep / time.Second)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.past == nil {
		return
	}
	w.past.advance(step)
	for i := range rates {
		wanted := step - int64(len(rates)-i)
		if isOverwritten := w.past.step-wanted > HistorySteps; isOverwritten { // A later step has begun meanwhile.
			continue
		}
		c := w.past.finished[wanted%HistorySteps]
		rates[i] = rates[i].Plus(Rates{
			RecordsIn: float64(c.records) / seconds,
			BytesIn:   float64(c.bytesIn) / seconds,
			BytesOut:  float64(c.bytesOut) / seconds,
		})
	}
}
