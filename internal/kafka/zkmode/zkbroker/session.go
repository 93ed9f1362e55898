package zkbroker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/zkview"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/kafka/storage"
	"github.com/kalda/kalda/internal/obs"
	"github.com/kalda/kalda/internal/zkclient"
)

const (
	// checkInterval is how often a session looks for failed log directories and retries what has failed.
	checkInterval = time.Second
	// purgeInterval is how often the active controller's broker deletes old notifications and tokens.
	purgeInterval = time.Minute
)

func (m *Member) onEvent(e zkclient.Event) {
	if m.attached.Load() {
		m.parts.Controller.OnEvent(e)
	}
	if e.Type == jute.EventNone {
		m.onSessionState(e.State)
	}
	if e.Type == jute.EventNone || slices.Contains(notificationParents(), e.Path) {
		clock.Wake(m.notified)
	}
	if znode.Within(e.Path, znode.BrokersPath) {
		clock.Wake(m.registrationChanged)
	}
}

func (m *Member) onSessionState(state zkclient.State) {
	m.settingsLoaded.Store(false)
	m.lostAt.CompareAndSwap(nil, new(time.Now()))
	switch state {
	case zkclient.SyncConnected:
		m.lostAt.Store(nil)
		m.Metrics.Connects.Inc()
		clock.Wake(m.progressed)
	case zkclient.Disconnected:
		m.Metrics.Disconnects.Inc()
	case zkclient.Expired:
		m.Metrics.Expirations.Inc()
	case zkclient.AuthFailed:
		m.Metrics.AuthFailures.Inc()
	}
}

// Run keeps the broker registered, in one session after another, until ctx ends. After an error the node
// must stop.
func (m *Member) Run(ctx context.Context) error {
	log := obs.RateLimited(m.log)
	for first := true; ctx.Err() == nil; {
		err := m.register(ctx, first)
		switch {
		case err == nil:
			if first {
				first = false
				close(m.registered)
			}
			if err := m.runSession(ctx); err != nil {
				return err
			}
		case errors.Is(err, errDuplicateID), errors.Is(err, storage.ErrRollback), first && !isTransient(err):
			return explainAccess(err)
		case ctx.Err() == nil:
			log.Warn("registering in ZooKeeper failed; replicas keep their roles meanwhile", "error", err)
			clock.Sleep(ctx.Done(), checkInterval)
		}
	}
	return nil
}

// register joins the cluster in a new session.
func (m *Member) register(ctx context.Context, first bool) error {
	if err := m.connect(ctx); err != nil {
		return err
	}
	// ZooKeeper may have lost its data since the last session. A new cluster must not adopt these logs.
	id, err := m.store().ClusterID(ctx)
	if err != nil {
		return err
	}
	stored := storage.StoredIdentity{ClusterID: m.clusterID}
	if err := stored.CheckCluster(m.cfg.Node.String(setting.ZooKeeperConnect), id); err != nil {
		return err
	}
	checks := []func(context.Context) error{m.checkProgress}
	if first { // In later sessions, this broker already holds its addresses.
		checks = []func(context.Context) error{m.awaitFreeAddresses, m.checkRollback}
	}
	for _, check := range checks {
		if err := check(ctx); err != nil {
			return err
		}
	}
	if err := m.settingsLock.with(ctx, func() error { return m.loadAllSettings(ctx) }); err != nil {
		return err
	}
	if err := m.resumeListeners(); err != nil { // The settings are applied, so the disk has answered.
		return err
	}
	registration := m.registration.Load()
	epoch, err := m.createRegistration(ctx, registration, first)
	if err != nil {
		return err
	}
	m.log.Info("registered in ZooKeeper", "path", znode.BrokerPath(m.id), "brokerEpoch", epoch)
	return m.onRegistered(ctx, registration, epoch)
}

// runSession does the work of a registered broker until the session or ctx ends. After an error the node
// must stop.
func (m *Member) runSession(ctx context.Context) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	var tasks sync.WaitGroup
	s := m.store()
	tasks.Go(func() { m.parts.Controller.Run(ctx, s.Session) })
	tasks.Go(func() {
		err = m.followProgress(ctx)
		cancel()
	})
	tasks.Go(func() { m.suspended = m.leaveIfStalled(ctx, s) })
	m.followSettings(ctx, s)
	cancel()
	tasks.Wait()
	return err
}

// followSettings loads changed settings and does the periodic work, until the session or ctx ends.
func (m *Member) followSettings(ctx context.Context, s Store) {
	log := obs.RateLimited(m.log)
	if err := m.changeSettings(ctx, (*zkview.View).PlanReencryption); err != nil {
		log.Warn("cannot re-encrypt the passwords in dynamic configs; those that were encrypted with password.encoder.old.secret still need that secret", "error", err)
	}
	check, purge := time.NewTicker(checkInterval), time.NewTicker(purgeInterval)
	defer check.Stop()
	defer purge.Stop()
	clock.Wake(m.registrationChanged) // to set the watch
	for stale, unverified, reportedDirs := false, false, ""; ; {
		var err error
		select {
		case <-ctx.Done():
			return
		case <-s.Done():
			m.brokerEpoch.Store(zkview.NoEpoch)
			m.log.Warn("the ZooKeeper session has ended; registering again", "state", s.State().String())
			return
		case <-m.notified:
			stale = true
		case <-m.registrationChanged:
			unverified = true
		case <-check.C:
			reportedDirs, err = m.reportDirHealth(ctx, reportedDirs)
		case <-purge.C:
			err = m.purge(ctx)
		}
		if unverified && m.Connected() {
			keepErr := m.keepRegistration(ctx, s)
			unverified, err = keepErr != nil, errors.Join(err, keepErr)
		}
		if stale && m.Connected() {
			loadErr := m.settingsLock.with(ctx, func() error { return m.loadChangedSettings(ctx) })
			stale, err = loadErr != nil, errors.Join(err, loadErr)
			m.settingsLoaded.Store(!stale)
		}
		if err != nil && ctx.Err() == nil {
			log.Warn("a request to ZooKeeper failed; retrying", "error", err)
		}
	}
}

// reportDirHealth compares the problems of the log directories with those that were last reported. If they
// differ, it writes a log directory event. That makes the controller send LeaderAndIsr, whose response names
// the offline replicas (KIP-112). It returns the problems that have now been reported.
func (m *Member) reportDirHealth(ctx context.Context, reported string) (string, error) {
	if m.sawDegradedDisk.Swap(false) && !strings.Contains(reported, " degraded:") {
		reported += " degraded:"
	}
	var problems strings.Builder
	for _, d := range m.parts.Broker.LogDirs().Dirs() {
		if d.Failed() {
			problems.WriteString(" failed:" + d.Path())
		} else if d.Degraded() {
			problems.WriteString(" degraded:" + d.Path())
		}
	}
	if problems.Len() > 0 || m.parts.Broker.LogDirs().HasDamagedLogs() {
		problems.WriteString(m.offlineReplicas())
	}
	problems.WriteString(m.tieredTopics())
	// A replica that can serve after a retry may still be offline for the controller.
	if n := m.parts.Broker.LogDirs().SuccessfulRetries(); n > 0 {
		fmt.Fprintf(&problems, " retried:%d", n)
	}
	if problems.String() == reported {
		return reported, nil
	}
	if err := m.ensureParents(ctx, znode.LogDirEventPrefix); err != nil {
		return reported, err
	}
	if r := m.store().Do(ctx, m.notifyOp(znode.LogDirEventPrefix, znode.EncodeLogDirEvent(m.id))); r.Err != nil {
		return reported, r.Err
	}
	return problems.String(), nil
}

// offlineReplicas lists the replicas that count as offline, and whether each has stopped. A change of the ISR
// or a move between directories can change this list without causing a LeaderAndIsr request. If that went
// unreported, writes would fail on a leader with a full disk, DeleteRecords would wait for a follower that
// cannot save its log start, and a replica that has left a full directory would stay stopped.
func (m *Member) offlineReplicas() string {
	var names []string
	for p := range m.parts.Broker.Host().Table().Partitions() {
		if !p.Offline() && m.countsAsOffline(p) {
			names = append(names, fmt.Sprintf(" %s stopped:%t", p, p.Role().Stopped()))
		}
	}
	slices.Sort(names)
	return strings.Join(names, "")
}

// tieredTopics lists the hosted topics whose replicas count as offline because they use tiered storage.
func (m *Member) tieredTopics() string {
	var names []string
	for t := range m.parts.Broker.Host().Table().Topics() {
		if config.IsTiered(m.parts.Broker.Image().Config(meta.ConfigTopic, t.Name)) {
			names = append(names, " tiered:"+t.Name)
		}
	}
	slices.Sort(names)
	return strings.Join(names, "")
}
