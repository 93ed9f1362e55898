package zookeeper

import (
	"slices"
	"time"

	"github.com/kalda/kalda/internal/testing/explorer/search"
	"github.com/kalda/kalda/internal/transport/memnet"
)

func (r *run) kill(s search.Step) { r.killServers(s, r.selectServers(s.List("node"))) }

// killServers also arranges the restart that the step asks for.
func (r *run) killServers(s search.Step, servers []*server) {
	for _, server := range servers {
		r.logf("%s: down", server.host)
		server.kill()
	}
	if s.Text("restart") != "" {
		r.after(s.Duration("restart"), func() { r.launch(servers) })
	}
}

func (r *run) stop(s search.Step) {
	servers := r.selectServers(s.List("node"))
	var processes []*process
	for _, server := range servers {
		server.process.stop()
		processes = append(processes, server.process)
	}
	if !r.waitUntil(patience, func() bool {
		return !slices.ContainsFunc(servers, func(s *server) bool {
			return s.running() && slices.Contains(processes, s.process)
		})
	}) {
		r.report(serverFailed, "%s did not finish within %v", s, patience)
	}
	r.killServers(s, servers)
}

func (r *run) powerOff(s search.Step) { r.powerOffServers(s, r.selectServers(s.List("node"))) }

func (r *run) powerOffServers(s search.Step, servers []*server) {
	for _, server := range servers {
		server.process.crash((*memnet.Host).PowerOff)
	}
	r.killServers(s, servers)
	for _, server := range servers {
		server.disk = server.disk.AfterPowerLoss(uint64(s.Number("seed")))
	}
}

// awaitElection waits until a leader has begun to serve.
func (r *run) awaitElection(s search.Step) {
	_, before := r.newestLeader(r.roles())
	r.waitUntil(s.Duration("for"), func() bool {
		_, since := r.newestLeader(r.roles())
		return since.After(before)
	})
}

// settle ends all faults, and waits until every server serves under one leader.
func (r *run) settle() {
	r.heal()
	for _, s := range r.servers {
		s.trigger.Store(nil)
	}
	r.wait(time.Millisecond) // A trigger may just have fired.
	if !r.waitUntil(patience, func() bool {
		r.launch(r.servers)
		return r.healthy()
	}) {
		r.report(noRecovery, "after %v: %s", patience, r.describeRoles())
	}
}
