package balancer

import (
	"github.com/kalda/kalda/internal/core/balance"
	"github.com/kalda/kalda/internal/obs"
)

// RegisterMetrics adds the Service's series. On a standby all gauges are zero.
func (s *Service) RegisterMetrics(reg *obs.Registry) {
	const prefix = "kalda_balancer_"
	counter := func(name, help string, c *obs.Counter) {
		reg.Counter(&obs.Desc{Name: prefix + name, Help: help, Kind: obs.KindCounter}, c)
	}
	counter("moves_requested_total", "Moves that the balancer asked the controller for.", &s.started)
	counter("moves_finished_total", "Moves of the balancer that were completed.", &s.finished)
	counter("failed_rounds_total", "Rounds of the balancer that ended with an error.", &s.failedRounds)

	type status = balance.LoopStatus
	gauge := func(desc *obs.Desc, value func(*status) int64, labels ...string) {
		reg.Func(desc, func() float64 {
			if latest := s.status.Load(); latest != nil {
				return float64(value(latest))
			}
			return 0
		}, labels...)
	}
	describe := func(name, help string, labels ...string) *obs.Desc {
		return &obs.Desc{Name: prefix + name, Help: help, Kind: obs.KindGauge, Labels: labels}
	}
	gauge(describe("moves_in_flight", "Moves of the balancer that are in progress."),
		func(st *status) int64 { return int64(st.Running) })
	gauge(describe("bytes_left", "Bytes that the balancer's planned moves have yet to copy."),
		func(st *status) int64 { return st.BytesLeft })
	gauge(describe("blocked_partitions", "Partitions that the balancer cannot move."),
		func(st *status) int64 { return int64(len(st.Blocked)) })
	gauge(describe("dead_brokers", "Brokers that have been fenced for kalda.balancer.rebuild.delay.ms and still have replicas."),
		func(st *status) int64 { return int64(len(st.Dead)) })
	states := describe("state", "1 for the balancer's current state and 0 for the others, on the node that runs it.", "state")
	for state := balance.LoopIdle; state <= balance.LoopHalted; state++ {
		gauge(states, func(st *status) int64 {
			if st.State == state {
				return 1
			}
			return 0
		}, state.String())
	}
}
