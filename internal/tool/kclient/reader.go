package kclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/format/nullable"
	"github.com/kalda/kalda/internal/security/javaregex"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
)

// Subscription says what a Reader consumes. Exactly one of Topic, Pattern and Partitions is set.
type Subscription struct {
	Topic      string
	Pattern    *javaregex.Pattern
	Partitions map[string]map[int32]kgo.Offset // consumed without a group
	NoGroup    bool                            // all partitions of Topic are consumed without a group
	Since      time.Time                       // with NoGroup, replaces auto.offset.reset unless zero
	ShareGroup bool                            // group.id names a share group
	// OnRebalance, if set, is called when partitions are assigned (assigned is true), revoked or lost. It is
	// called on another goroutine, but never while the caller processes the records of a Poll.
	OnRebalance func(assigned bool, partitions map[string][]int32)
	// OnAcknowledged, if set, gets the outcome of a share group's acknowledgements, on another goroutine.
	OnAcknowledged func(*kgo.Client, kgo.ShareAckResults)
	Hooks          []kgo.Hook
}

// ValidateForShareGroup returns an error if p has a setting that Apache's share consumer rejects.
func (p Props) ValidateForShareGroup() error {
	for _, key := range []string{
		"auto.offset.reset", "enable.auto.commit", "group.instance.id", "isolation.level",
		"partition.assignment.strategy", "interceptor.classes", "session.timeout.ms", "heartbeat.interval.ms",
		"group.protocol", "group.remote.assignor",
	} {
		if _, set := p[key]; set {
			return fmt.Errorf("org.apache.kafka.common.config.ConfigException: %s cannot be set when using a share group.", key)
		}
	}
	return nil
}

// Reader consumes records as Java's consumer does. Auto-commit commits the position of every assigned
// partition, even of a partition that has returned no records. Auto-commit runs only during Poll or Close, by
// which time the caller has handled all records that earlier calls of Poll returned.
type Reader struct {
	Client *kgo.Client
	// CommitFailed is set by Close if it could not commit the positions. Close has then printed the cause.
	CommitFailed bool

	env           *cli.Env
	settings      *settings
	sub           Subscription
	autoCommit    bool
	positions     positions
	clientReady   chan struct{}      // closed once Client is set; the group's callbacks may start earlier
	abortRequests context.CancelFunc // fails all of the client's requests

	nextCommit, nextPatternMatch time.Time
	hasReportedAbsent            bool
	damage                       error // set once a read has reached a batch that no replica has intact
}

// NewReader creates a consumer. It does not wait for a server.
func NewReader(env *cli.Env, p Props, sub Subscription) (*Reader, error) {
	s, err := loadSettings(env, Consumer, p)
	if err != nil {
		return nil, err
	}
	r := &Reader{env: env, settings: s, sub: sub, clientReady: make(chan struct{})}
	defer close(r.clientReady)
	var opts []kgo.Opt
	switch {
	case sub.Partitions != nil:
		opts = []kgo.Opt{kgo.ConsumePartitions(sub.Partitions)}
	case sub.NoGroup:
		if !sub.Since.IsZero() {
			opts = []kgo.Opt{kgo.ConsumeStartOffset(kgo.NewOffset().AfterMilli(sub.Since.UnixMilli()))}
		}
	case sub.ShareGroup:
		if sub.OnAcknowledged == nil {
			sub.OnAcknowledged = r.reportRefusedAcks
		}
		opts = append(s.shareOptions(), kgo.ShareAckCallback(sub.OnAcknowledged))
	default:
		if opts, err = s.groupOptions(); err != nil {
			return nil, err
		}
		s.groupMember, r.autoCommit = true, s.enabled("enable.auto.commit")
		opts = append(opts, kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(), kgo.KeepControlRecords(),
			kgo.AdjustFetchOffsetsFn(r.initPositions), kgo.OnPartitionsAssigned(r.onAssigned),
			kgo.OnPartitionsRevoked(r.onRevoked), kgo.OnPartitionsLost(r.onLost))
	}
	if sub.Pattern == nil && sub.Partitions == nil {
		opts = append(opts, kgo.ConsumeTopics(sub.Topic))
	}
	if sub.Pattern == nil && s.enabled("allow.auto.create.topics") {
		opts = append(opts, kgo.AllowAutoTopicCreation())
	}
	ctx, abort := context.WithCancel(context.Background())
	r.abortRequests = abort
	opts = append(opts, kgo.WithContext(ctx), kgo.WithHooks(sub.Hooks...))
	if r.Client, err = newClient(env, s, opts...); err != nil {
		return nil, err
	}
	if s.groupMember || sub.ShareGroup {
		go r.refreshBrokers(ctx)
	}
	if r.autoCommit {
		go r.retryUnknownPositions(ctx)
	}
	return r, nil
}

// AwaitServer waits up to default.api.timeout.ms for a bootstrap server to answer.
func (r *Reader) AwaitServer() error { return awaitServer(r.env, r.settings, r.Client, true) }

// Poll waits for records and returns at most max.poll.records of them, and at most limit if limit is
// positive. It may return both records and an error. If ctx ends first, it returns no records and no error.
func (r *Reader) Poll(ctx context.Context, limit int) (records []*kgo.Record, err error) {
	const timerResolution = 250 * time.Millisecond
	if maxRecords := int(r.settings.number("max.poll.records")); limit <= 0 || limit > maxRecords {
		limit = maxRecords
	}
	var damageDue time.Time // zero until this call has seen damage
	for ctx.Err() == nil && (damageDue.IsZero() || time.Now().Before(damageDue)) {
		r.commitIfDue(ctx)
		r.Client.AllowRebalance()
		if err := r.matchTopicsIfDue(ctx); err != nil {
			return nil, err
		}
		wait, cancel := context.WithTimeout(ctx, timerResolution)
		fetches := r.Client.PollRecords(wait, limit)
		cancel()
		fetches.EachPartition(func(p kgo.FetchTopicPartition) {
			if n := len(p.Records); n > 0 {
				r.settings.retries.fetch.Store(nil) // A refusal that lasts is soon noted again.
				r.positions.advance(p.Records[n-1])
			}
			if p.Err != nil && !isMetadataFailure(p) {
				err = cmp.Or(err, r.handleFetchError(p.Topic, p.Partition, p.Err))
			}
		})
		records = slices.DeleteFunc(fetches.Records(), func(rec *kgo.Record) bool { return rec.Attrs.IsControl() })
		if len(records) > 0 || err != nil {
			return records, err
		}
		if r.damage != nil && damageDue.IsZero() {
			// The records of intact partitions come before the report of damage, so wait a while for them.
			damageDue = time.Now().Add(timerResolution)
		}
	}
	if damageDue.IsZero() {
		return nil, nil
	}
	r.env.MarkFailed(r.damage)
	return nil, r.damage
}

// isMetadataFailure reports whether a poll's error only says that the metadata cannot be refreshed, as while
// a broker refuses the login or has a wrong certificate. franz-go keeps trying and connectHook prints the
// cause, so the consumer resumes once that is mended. Such an error names no partition, but neither do a
// closed client and a fetch beyond franz-go's size limits, which has no exported error.
func isMetadataFailure(p kgo.FetchTopicPartition) bool {
	namesNoPartition := p.Topic == "" && p.Partition == -1
	isTooLarge := strings.Contains(p.Err.Error(), "exceeds BrokerMax")
	return namesNoPartition && !isTooLarge && !errors.Is(p.Err, kgo.ErrClientClosed)
}

// handleFetchError returns the error that Poll should report for a fetch error. That is nil for the errors
// that franz-go reports but Java's consumer recovers from, and for damage, which Poll reports later.
func (r *Reader) handleFetchError(topic string, partition int32, err error) error {
	_, truncated := errors.AsType[*kgo.ErrDataLoss](err)
	switch {
	case errors.Is(err, kerr.CorruptMessage):
		r.noteDamage(topic, partition)
	case errors.Is(err, kerr.OffsetOutOfRange) && !truncated:
		if r.settings.values["auto.offset.reset"] != "none" && !r.sub.ShareGroup {
			return nil // franz-go applies the policy. It also reports the error if earlier fetches have failed.
		}
		return fmt.Errorf("org.apache.kafka.clients.consumer.NoOffsetForPartitionException: Undefined offset with no reset policy for partitions: [%s-%d]", topic, partition)
	case errors.Is(err, kerr.UnknownTopicID) && topic != "" && r.sub.Partitions == nil:
		// franz-go stops consuming a topic that was deleted and created again, so subscribe to it anew.
		r.positions.removeTopic(topic)
		r.Client.PurgeTopicsFromConsuming(topic)
		r.Client.AddConsumeTopics(topic)
	case truncated, errors.Is(err, kerr.UnknownMemberID), errors.Is(err, kerr.IllegalGeneration),
		errors.Is(err, kerr.FencedMemberEpoch), errors.Is(err, kerr.StaleMemberEpoch):
		fmt.Fprintln(r.env.Err, "WARN", err)
	case !isTransient(err):
		_, isRefusal := errors.AsType[*kerr.Error](err)
		isUndecodable := topic != "" && !isRefusal // such as a batch with a wrong checksum
		if isUndecodable {
			r.env.MarkFailed(err)
		}
		return java.WithDeniedResource(err, topic, r.settings.values["group.id"])
	}
	return nil
}

// noteDamage warns that a read has reached a damaged batch, and makes Poll fail once it has no other records.
func (r *Reader) noteDamage(topic string, partition int32) {
	code := kerr.CorruptMessage.Message
	text := fmt.Sprintf("%s for %s[%d]", code, topic, partition)
	r.settings.retries.onFetchRefusal(code, text)
	r.damage = &java.APIError{
		Code:    kerr.CorruptMessage.Code,
		Message: "Cannot read past a damaged batch: " + text + ". `kalda doctor` says how to repair it.",
	}
}

// matchTopicsIfDue subscribes to the topics that match the pattern, at most once every metadata.max.age.ms.
// franz-go could do the matching, but supports only RE2 syntax, not Java's.
func (r *Reader) matchTopicsIfDue(ctx context.Context) error {
	if r.sub.Pattern == nil || time.Now().Before(r.nextPatternMatch) {
		return nil
	}
	resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, r.Client)
	if err != nil {
		return r.handleFetchError("", -1, err)
	}
	var topics []string
	for _, t := range resp.Topics {
		if t.Topic == nil || t.IsInternal && r.settings.enabled("exclude.internal.topics") {
			continue
		}
		if ok, err := r.sub.Pattern.Matches(*t.Topic); err != nil {
			return err
		} else if ok {
			topics = append(topics, *t.Topic)
		}
	}
	if r.nextPatternMatch.IsZero() {
		pattern := cli.JavaPattern("include", r.sub.Pattern)
		pattern.Follows = true
		r.env.WarnOfPrefixes(pattern)
		r.env.WarnOfUnmatched(pattern, "topic", topics)
	}
	r.Client.AddConsumeTopics(topics...)
	r.nextPatternMatch = time.Now().Add(r.settings.duration("metadata.max.age.ms"))
	return nil
}

// Unread rewinds the positions to before the given records of the last Poll, so that Close does not commit
// them. Only Close may be called afterwards.
func (r *Reader) Unread(records []*kgo.Record) {
	for _, rec := range records {
		r.positions.rewind(rec)
	}
}

// Close commits or acknowledges what was consumed, and leaves the group. It gives up after timeout.
func (r *Reader) Close(timeout time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	// franz-go's Close waits for a pending group join, even if there is no coordinator, so abort the client's
	// requests at the timeout.
	context.AfterFunc(ctx, r.abortRequests)
	if r.sub.ShareGroup {
		if err := r.Client.FlushAcks(ctx); err != nil {
			r.env.MarkFailed(err)
			fmt.Fprintln(r.env.Err, "ERROR Failed to acknowledge some of the printed records:", err)
		}
	}
	if r.autoCommit {
		// Skip the transaction markers that directly follow the last record, or they would appear as lag.
		r.Client.PollFetches(nil).EachRecord(r.positions.skipMarker) //nolint:staticcheck // nil: do not wait
	}
	if err := r.commitPositions(ctx); err != nil {
		r.CommitFailed = true
		r.markUncommitted(err)
	}
	r.positions.clear()
	r.Client.AllowRebalance()
	if member, _ := r.Client.GroupMetadata(); member != "" {
		r.leaveGroup(ctx)
	}
	r.Client.CloseAllowingRebalance()
}

// leaveGroup is best effort: a member that fails to leave is removed when its session expires.
func (r *Reader) leaveGroup(ctx context.Context) {
	_ = r.Client.LeaveGroupContext(ctx)
	instance := r.settings.values["group.instance.id"]
	if instance == "" || !strings.EqualFold(r.settings.values["group.protocol"], "consumer") {
		return
	}
	// franz-go's leave request omits the instance id, so the coordinator would keep that id reserved until the
	// session expires. Also send the leave request of a static member, which has member epoch -2 (KIP-848).
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Group, req.InstanceID, req.MemberEpoch = r.settings.values["group.id"], &instance, -2
	req.MemberID, _ = r.Client.GroupMetadata()
	_, _ = req.RequestWith(ctx, r.Client)
}

// markUncommitted fails the tool for a commit or an acknowledgement, unless the records are no longer this
// member's. Every rebalance and change of leader can cause that, and the group then reads them again.
func (r *Reader) markUncommitted(err error) {
	r.env.MarkFailedUnless(err,
		kerr.RebalanceInProgress, kerr.IllegalGeneration, kerr.UnknownMemberID, kerr.StaleMemberEpoch,
		kerr.FencedMemberEpoch, kerr.InvalidRecordState, kerr.NotLeaderForPartition, kerr.FencedLeaderEpoch,
		kerr.ShareSessionNotFound, kerr.InvalidShareSessionEpoch)
}

func (r *Reader) reportRefusedAcks(_ *kgo.Client, results kgo.ShareAckResults) {
	for _, result := range results {
		if _, refused := errors.AsType[*kerr.Error](result.Err); refused {
			r.markUncommitted(result.Err)
			fmt.Fprintf(r.env.Err, "WARN Records of %s-%d were not acknowledged, and may be delivered again: %v\n",
				result.Topic, result.Partition, result.Err)
		}
	}
}

func (r *Reader) onAssigned(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
	if r.sub.OnRebalance != nil {
		r.sub.OnRebalance(true, partitions)
	}
}

func (r *Reader) onRevoked(ctx context.Context, client *kgo.Client, partitions map[string][]int32) {
	_ = r.commitPositions(ctx) // The next owner reads the records again.
	r.onLost(ctx, client, partitions)
}

func (r *Reader) onLost(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
	r.positions.remove(partitions)
	if r.sub.OnRebalance != nil && len(partitions) > 0 {
		r.sub.OnRebalance(false, partitions)
	}
}

// commitIfDue starts an asynchronous auto-commit if the interval has passed. Errors are ignored, because the
// next commit replaces this one. ctx ends only the wait for a pending join of the group.
func (r *Reader) commitIfDue(ctx context.Context) {
	if !r.autoCommit || time.Now().Before(r.nextCommit) {
		return
	}
	r.nextCommit = time.Now().Add(max(r.settings.duration("auto.commit.interval.ms"), minTimeout))
	if offsets := r.positions.snapshot(); len(offsets) > 0 {
		commit, cancel := context.WithCancel(context.WithoutCancel(ctx))
		defer context.AfterFunc(ctx, cancel)()
		r.Client.CommitOffsets(commit, offsets, nil)
	}
}

// commitPositions commits the positions and waits for the result, if auto-commit is on. After a failure it
// also prints a warning.
func (r *Reader) commitPositions(ctx context.Context) error {
	r.resolveUnknownPositions(ctx)
	if offsets := r.positions.snapshot(); r.autoCommit && len(offsets) > 0 {
		if err := r.Commit(ctx, offsets); err != nil {
			fmt.Fprintln(r.env.Err, "WARN Synchronous auto-commit of offsets failed:", err)
			return err
		}
	}
	return nil
}

// Commit stores offsets for the group and returns the first error.
func (r *Reader) Commit(ctx context.Context, offsets map[string]map[int32]kgo.EpochOffset) (first error) {
	r.Client.CommitOffsetsSync(ctx, offsets,
		func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse, err error) {
			first = err
			if err != nil {
				return
			}
			for _, t := range resp.Topics {
				for _, p := range t.Partitions {
					first = cmp.Or(first, java.ErrorFor(p.ErrorCode, nil))
				}
			}
		})
	return first
}

// CheckLeaders returns an error unless every partition of the topics has a leader that serves it. It tells a
// consumer that gets no records whether it could have got any. A topic that does not exist gets a warning.
// If the client does not know a leader yet, CheckLeaders waits for that, for at least LateAnswer.
func (r *Reader) CheckLeaders(ctx context.Context, topics ...string) error {
	err := r.checkLeadersOnce(ctx, topics)
	if errors.Is(err, errNotServed) && clock.Sleep(ctx.Done(), LeaderChangeTime) {
		return r.checkLeadersOnce(ctx, topics)
	}
	return err
}

// CheckSubscription is like CheckLeaders for all that the Reader consumes, and takes at most ten seconds.
func (r *Reader) CheckSubscription(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	topics := slices.Collect(maps.Keys(r.sub.Partitions))
	if r.sub.Pattern != nil {
		if r.nextPatternMatch.IsZero() {
			return errors.New("no broker has listed its topics yet")
		}
		topics = r.Client.GetConsumeTopics()
	} else if r.sub.Partitions == nil {
		topics = []string{r.sub.Topic}
	}
	if len(topics) == 0 {
		return nil
	}
	if err := r.CheckLeaders(ctx, topics...); err != nil {
		return err
	}
	return r.checkCoordinator(ctx)
}

// reportAbsent names a topic or a chosen partition that does not exist, once. It fails only in strict mode,
// because Apache's consumers wait for it and then exit with 0.
func (r *Reader) reportAbsent(topic string, t *kmsg.MetadataResponseTopic) {
	var absent error
	for partition := range r.sub.Partitions[topic] {
		if t.ErrorCode == 0 && int(partition) >= len(t.Partitions) {
			absent = fmt.Errorf("the topic %s has no partition %d", topic, partition)
		}
	}
	if t.ErrorCode == kerr.UnknownTopicOrPartition.Code && r.sub.Pattern == nil {
		absent = fmt.Errorf("the topic %s does not exist", topic)
	}
	if absent != nil && !r.hasReportedAbsent {
		r.hasReportedAbsent = true
		r.env.Warnf("%v.", absent)
		r.env.Tolerate(absent)
	}
}

// checkCoordinator returns an error if the Reader has not joined its group because the group has no
// coordinator. It waits for one until ctx ends, because a new cluster first has to create the offsets topic.
func (r *Reader) checkCoordinator(ctx context.Context) error {
	group := r.settings.values["group.id"]
	usesGroup := r.settings.groupMember || r.sub.ShareGroup
	if _, generation := r.Client.GroupMetadata(); !usesGroup || generation > 0 {
		return nil
	}
	req := &kmsg.FindCoordinatorRequest{CoordinatorType: GroupCoordinator, CoordinatorKeys: []string{group}}
	for {
		resp, err := req.RequestWith(ctx, r.Client)
		if err == nil && len(resp.Coordinators) > 0 {
			err = kerr.ErrorForCode(resp.Coordinators[0].ErrorCode)
		}
		if err == nil {
			return nil
		}
		if !kerr.IsRetriable(err) || !sleepBeforeRetry(ctx) {
			return fmt.Errorf("the group %s cannot be joined: %s", group, java.Message(err, "findCoordinator"))
		}
	}
}

var errNotServed = errors.New("does not serve it")

func (r *Reader) checkLeadersOnce(ctx context.Context, topics []string) error {
	if refused := r.settings.retries.fetch.Load().within(probeTimeout); refused != "" {
		return errors.New(refused)
	}
	ctx, cancel := context.WithTimeout(ctx, r.settings.callTimeout())
	defer cancel()
	nodes := append(r.Client.DiscoveredBrokers(), r.Client.SeedBrokers()...)
	first, _, err := firstToAnswer(ctx, nodes)
	if err != nil {
		return errors.New("no broker answers")
	}
	req := new(kmsg.MetadataRequest)
	for _, topic := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	resp, err := req.RequestWith(ctx, nodes[first])
	if err != nil {
		return fmt.Errorf("cannot describe the topic: %w", err)
	}
	name := func(topic string, partition int32) string {
		if r.sub.Pattern == nil {
			return fmt.Sprint("partition ", partition)
		}
		return fmt.Sprintf("partition %s-%d", topic, partition)
	}
	for i := range resp.Topics {
		t := &resp.Topics[i]
		topic := nullable.ValueOr(t.Topic, "")
		r.reportAbsent(topic, t)
		t.Partitions = slices.DeleteFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool {
			_, chosen := r.sub.Partitions[topic][p.Partition]
			return r.sub.Partitions != nil && !chosen
		})
		for _, p := range t.Partitions {
			if p.Leader < 0 {
				return fmt.Errorf("%s has no leader", name(topic, p.Partition))
			}
			if !r.sub.ShareGroup && !r.awaitLeader(ctx, topic, &p) {
				return fmt.Errorf("%s has a new leader, broker %d, from which nothing was read yet",
					name(topic, p.Partition), p.Leader)
			}
		}
	}
	for leader, partitions := range GroupByLeader(PartitionsWithLeader(resp)) {
		failed, err := ProbeLeader(ctx, r.Client.Broker(int(leader)), partitions)
		if err != nil {
			return fmt.Errorf("broker %d, which leads %s, does not answer", leader,
				name(partitions[0].Topic, partitions[0].Partition))
		}
		if len(failed) > 0 {
			return fmt.Errorf("broker %d, which leads %s, %w (%s)", leader,
				name(failed[0].Topic, failed[0].Partition), errNotServed, failed[0].Err.Message)
		}
	}
	return nil
}

// LateAnswer is the duration of CheckLeaders from which a leader may only just have become readable.
const LateAnswer = 200 * time.Millisecond

// awaitLeader waits until the client knows the partition's leader, or a later one. It returns false if ctx
// ends first. A former leader that is silent sends no error that would make the client look for the new one.
func (r *Reader) awaitLeader(ctx context.Context, topic string, p *kmsg.MetadataResponseTopicPartition) bool {
	for {
		leader, epoch, _ := r.Client.PartitionLeader(topic, p.Partition) // An unknown leader is -1.
		if leader == p.Leader || epoch > p.LeaderEpoch {
			return true
		}
		r.Client.ForceMetadataRefresh()
		if !clock.Sleep(ctx.Done(), LateAnswer) {
			return false
		}
	}
}
