package destination

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/nullable"
	"github.com/kalda/kalda/internal/format/tags"
)

// maxRecords bounds the metadata records that one request causes: one for each topic, partition and setting.
// A controller refuses more than 10,000, which leaves room for a large topic's settings.
const maxRecords = 5_000

// Topic describes the copy of a topic.
type Topic struct {
	Name       string
	Source     tags.MirrorSource
	Partitions int32
	// ReplicationFactor is lowered to the number of brokers. Below 1, the destination's default applies.
	ReplicationFactor int16
	// Configs are the source's settings. With nil, an existing topic keeps its own.
	Configs map[string]string
	// MustExist forbids creating or adopting the topic, so a promoted or deleted one gives ErrNotMirror.
	MustExist bool
}

// TopicResult is the outcome of Ensure for one topic.
type TopicResult struct {
	Err     error
	ID      [16]byte // in the destination
	State   tags.MirrorState
	Created bool     // or adopted
	LeftOut []string // the keys of Configs that are not copied
	// Untiered says why the copy of a tiered topic is not tiered.
	Untiered error
}

// topicJob is one topic of a call of Ensure.
type topicJob struct {
	Topic
	*TopicResult
	wanted  map[string]string
	layout  *layout
	current overrides
}

// records counts the metadata records that create the topic with its mirror setting.
func (j *topicJob) records() int { return 2 + int(j.Partitions) + len(j.wanted) }

func namesOf(jobs []*topicJob) []string {
	names := make([]string, len(jobs))
	for i, j := range jobs {
		names[i] = j.Name
	}
	return names
}

// failAll gives err, which may be nil, to the jobs that have not failed yet.
func failAll(jobs []*topicJob, err error) {
	for _, j := range jobs {
		j.Err = cmp.Or(j.Err, err)
	}
}

func withoutFailed(jobs []*topicJob) []*topicJob {
	return slices.DeleteFunc(slices.Clone(jobs), func(j *topicJob) bool { return j.Err != nil })
}

// newJobs returns a result for each topic, and a job for each one whose settings can be copied.
func newJobs(topics []Topic) ([]TopicResult, []*topicJob) {
	results := make([]TopicResult, len(topics))
	jobs := make([]*topicJob, len(topics))
	for i, t := range topics {
		j := &topicJob{Topic: t, TopicResult: &results[i]}
		j.wanted, j.LeftOut, j.Err = selectSettings(t.Configs)
		jobs[i] = j
	}
	return results, withoutFailed(jobs)
}

// Rehearse returns for each topic the error that Ensure would meet in creating it. It changes nothing.
func (w *Writer) Rehearse(ctx context.Context, topics []Topic) []error {
	results, jobs := newJobs(topics)
	for _, run := range chunkBy(jobs, maxRecords, (*topicJob).records) {
		failAll(run, w.create(ctx, run, true))
	}
	errs := make([]error, len(results))
	for i := range results {
		errs[i] = results[i].Err
	}
	return errs
}

// Ensure makes each topic a mirror of its source, with at least its partitions and with its settings. It
// creates a missing topic, adopts one that never had a record, and leaves a sealed one alone. The results are
// in the order of topics.
func (w *Writer) Ensure(ctx context.Context, topics []Topic) []TopicResult {
	results, jobs := newJobs(topics)
	_ = retry(ctx, func() error { // The results hold the errors.
		var unreachable error
		for _, run := range chunkBy(jobs, maxRecords, (*topicJob).records) {
			for _, j := range run {
				j.Err = nil
			}
			if unreachable == nil {
				unreachable = w.ensureOnce(ctx, run)
			}
			failAll(run, unreachable)
		}
		jobs = slices.DeleteFunc(jobs, func(j *topicJob) bool { return j.Err == nil || Permanent(j.Err) })
		if len(jobs) == 0 {
			return nil
		}
		return jobs[0].Err
	})
	return results
}

// ensureOnce returns an error that concerns all topics, and gives each job its own.
func (w *Writer) ensureOnce(ctx context.Context, jobs []*topicJob) error {
	if err := w.describe(ctx, jobs); err != nil {
		return err
	}
	var gone, missing, ordinary []*topicJob
	for _, j := range withoutFailed(jobs) {
		switch {
		case j.State == tags.NoMirror && j.MustExist:
			gone = append(gone, j)
		case j.current.isMissing():
			missing = append(missing, j)
		case j.State == tags.NoMirror || j.State == tags.MirrorAdopting:
			ordinary = append(ordinary, j)
		}
	}
	failAll(gone, cmp.Or(w.brokersShow(ctx, namesOf(gone), tags.NoMirror), ErrNotMirror))
	failAll(missing, w.create(ctx, missing, false))
	w.adopt(ctx, ordinary)
	if added := withoutFailed(slices.Concat(missing, ordinary)); len(added) > 0 {
		failAll(added, w.awaitBrokers(ctx, namesOf(added), tags.Mirroring, tags.MirrorSealed))
		failAll(added, w.describe(ctx, added))
	}
	plans := map[string]changes{}
	for _, j := range withoutFailed(jobs) {
		switch j.State {
		case tags.MirrorSealed:
		case tags.Mirroring:
			j.Err = w.grow(ctx, j)
			plan := planSettings(j.current.values, j.wanted, j.layout.replicas)
			if j.Configs != nil && len(plan) > 0 {
				plans[j.Name] = plan
			}
		default:
			j.Err = errBrokerBehind
		}
	}
	errs := w.alterWithinRules(ctx, jobs, plans)
	for _, j := range jobs {
		j.Err = cmp.Or(j.Err, errs[j.Name])
	}
	isSealed := func(j *topicJob) bool { return j.State == tags.MirrorSealed }
	w.enableTiering(ctx, slices.DeleteFunc(withoutFailed(jobs), isSealed))
	return nil
}

var errBrokerBehind = errors.New("a broker of the destination does not know the topic's state yet")

// describe reads the topics' metadata and settings.
func (w *Writer) describe(ctx context.Context, jobs []*topicJob) error {
	layouts, err := w.fetchLayouts(ctx, namesOf(jobs))
	if err != nil {
		return err
	}
	found, err := fetchOverrides(ctx, w.client, namesOf(jobs))
	if err != nil {
		return err
	}
	for _, j := range withoutFailed(jobs) {
		j.layout, j.current = layouts[j.Name], found[j.Name]
		setting := j.current.setting()
		j.ID, j.State = j.layout.id, setting.State
		switch {
		case j.State == tags.MirrorInvalid:
			j.Err = fmt.Errorf("%w: %s", ErrRefused, setting.Explain(j.Name))
		case j.State != tags.NoMirror && setting.Source != j.Source:
			j.Err = fmt.Errorf("%w: of %s, not of %s", ErrOtherSource, setting.Source, j.Source)
		case !j.current.isMissing():
			j.Err = cmp.Or(j.current.err, j.layout.err)
		}
	}
	return nil
}

// create creates topics together with their mirror setting, so that they are never writable.
func (w *Writer) create(ctx context.Context, jobs []*topicJob, validateOnly bool) error {
	if len(jobs) == 0 {
		return nil
	}
	brokers, err := w.countBrokers(ctx)
	if err != nil {
		return err
	}
	req := &kmsg.CreateTopicsRequest{TimeoutMillis: brokerTimeoutMs, ValidateOnly: validateOnly}
	for _, j := range jobs {
		t := kmsg.CreateTopicsRequestTopic{
			Topic: j.Name, NumPartitions: min(j.Partitions, maxRecords), ReplicationFactor: -1,
		}
		if j.ReplicationFactor > 0 {
			t.ReplicationFactor = int16(min(int(j.ReplicationFactor), brokers))
		}
		values := planSettings(nil, j.wanted, brokers)
		maps.Copy(values, changeState(j.Source, tags.Mirroring))
		for _, name := range slices.Sorted(maps.Keys(values)) {
			t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: values[name]})
		}
		req.Topics = append(req.Topics, t)
	}
	resp, err := call[*kmsg.CreateTopicsResponse](ctx, w.client, req)
	if err != nil {
		return err
	}
	names := namesOf(jobs)
	for _, t := range resp.Topics {
		if i := slices.Index(names, t.Topic); i >= 0 {
			jobs[i].Err = brokerError(t.ErrorCode, t.ErrorMessage)
			jobs[i].Created = jobs[i].Created || jobs[i].Err == nil
		}
	}
	return nil
}

// grow adds the partitions that the topic lacks.
func (w *Writer) grow(ctx context.Context, j *topicJob) error {
	for count := int32(len(j.layout.leaders)); count < j.Partitions; {
		count += min(j.Partitions-count, maxRecords)
		t := kmsg.CreatePartitionsRequestTopic{Topic: j.Name, Count: count}
		tags.SetExpectedMirror(&t.UnknownTags, j.current.setting())
		req := &kmsg.CreatePartitionsRequest{TimeoutMillis: brokerTimeoutMs}
		req.Topics = append(req.Topics, t)
		resp, err := call[*kmsg.CreatePartitionsResponse](ctx, w.client, req)
		if err != nil || len(resp.Topics) != 1 {
			return cmp.Or(err, errNoAnswer)
		}
		switch answer := resp.Topics[0]; kerr.Code(answer.ErrorCode) {
		case kerr.None, kerr.InvalidPartitions: // An earlier attempt or another copier may have added them.
			w.forgetLayout(j.Name)
		case kerr.PolicyViolation:
			if err := brokerError(answer.ErrorCode, answer.ErrorMessage); breaksTopicRule(err) {
				return err
			}
			// The next attempt reads the state again.
			return fmt.Errorf("adding partitions: %s", nullable.ValueOr(answer.ErrorMessage, ""))
		default:
			return brokerError(answer.ErrorCode, answer.ErrorMessage)
		}
	}
	return nil
}
