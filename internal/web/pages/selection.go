package pages

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/access"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

// The limits of one search, one poll of a live tail, or one download.
const (
	scanTimeout = 30 * time.Second
	maxScanMiB  = 1024
	maxTailMiB  = 64
	// maxScanPartitions keeps a link with a cursor within the 8 KiB that proxies accept.
	maxScanPartitions = 1000
	// loginInterval is how often a scan checks the password again, which may cost more than a fetch.
	loginInterval = time.Second
)

var errRecreated = errors.New("the topic was deleted and created again")

// selection is the records that the query parameters of a search, a live tail or a download ask for.
type selection struct {
	Topic           string
	TopicPartitions int // also those that are not selected
	MaxBytes        int64
	partitions      []ident.TopicPartition
	isBrief         bool // it is read within the limits of an ordinary page

	*filter
	late bool // read past the first record that is newer than the filter's range
	// mayLackLate is set by ranges if such a record ends a partition's range. Records behind it may still match.
	mayLackLate bool

	after, before cursor
	topicID       string // of the topic to which the offsets of a cursor belong
	// opened is when a live tail began, in Unix milliseconds, if some partition has not answered since then.
	// Such a partition has no offset in after, so its timestamps tell which records are new. Otherwise it is 0.
	opened int64
}

// cursor holds an offset, or Unknown, for each partition of a selection.
type cursor []int64

// parseCursor reads what String wrote. Partitions that were added since then get Unknown.
func parseCursor(text string, partitions int) (cursor, error) {
	c := cursor(slices.Repeat([]int64{kafkaquery.Unknown}, partitions))
	for i, field := range strings.Split(text, ".") {
		if field == "" {
			continue
		}
		offset, err := strconv.ParseInt(field, 36, 64)
		if err != nil || offset < 0 || i >= partitions {
			return nil, refuse(http.StatusBadRequest, "The offsets in this link are malformed, or are for more partitions than the topic has.")
		}
		c[i] = offset
	}
	return c, nil
}

func (c cursor) String() string {
	fields := make([]string, len(c))
	for i, offset := range c {
		if offset >= 0 {
			fields[i] = strconv.FormatInt(offset, 36)
		}
	}
	return strings.Join(fields, ".")
}

// newSelection checks the ACLs and the rule for contents, and then the parameters.
func newSelection(r *request, maxMiB int) (*selection, error) {
	t, err := r.readableTopic()
	if err != nil {
		return nil, err
	}
	if access.FromAnotherSite(r.http) { // How long a search takes tells whether it found something.
		return nil, refuse(http.StatusForbidden, "This request came from a page of another site. Other sites may link to this page, but may not load it themselves.")
	}
	q := r.Query
	s := &selection{
		Topic: t.Name, TopicPartitions: len(t.Partitions), late: q.Has("late"), topicID: t.ID.String(),
	}
	if isOfEarlierTopic(r, t) {
		return nil, refuse(http.StatusGone, "The offsets in this link belong to a deleted topic of this name.")
	}
	mib, err := strconv.Atoi(cmp.Or(strings.TrimSpace(q.Get("mib")), strconv.Itoa(maxMiB)))
	if err != nil || mib < 1 || mib > maxMiB {
		return nil, refuse(http.StatusBadRequest, "The limit must be a number of MiB from 1 to %d.", maxMiB)
	}
	s.MaxBytes = int64(mib) << 20
	if s.partitions, err = selectPartitions(t, strings.TrimSpace(q.Get("partition"))); err != nil {
		return nil, err
	}
	var errs [4]error
	s.filter, errs[0] = newFilter(r, t.Name)
	s.after, errs[1] = parseCursor(q.Get("after"), len(s.partitions))
	s.before, errs[2] = parseCursor(q.Get("before"), len(s.partitions))
	s.opened, errs[3] = r.timeParameter("opened", 0)
	if err := cmp.Or(errs[:]...); err != nil {
		return nil, err
	}
	return s, nil
}

// isOfEarlierTopic reports whether the request's cursor was made before the topic was deleted and created
// again.
func isOfEarlierTopic(r *request, t *meta.Topic) bool {
	return r.Query.Has("id") && r.Query.Get("id") != t.ID.String()
}

func (r *request) timeParameter(name string, missing int64) (int64, error) {
	text := strings.TrimSpace(r.Query.Get(name))
	if text == "" {
		return missing, nil
	}
	ms, ok := parseTime(text, r.Now)
	if !ok {
		return 0, errBadTime
	}
	return max(0, ms), nil
}

// selectPartitions reads a number, a range such as 0-9, or nothing for all partitions.
func selectPartitions(t *meta.Topic, text string) ([]ident.TopicPartition, error) {
	all := partitionsOf(t)
	if text != "" {
		firstText, lastText, isRange := strings.Cut(text, "-")
		if !isRange {
			lastText = firstText
		}
		first, firstErr := strconv.Atoi(firstText)
		last, lastErr := strconv.Atoi(lastText)
		if firstErr != nil || lastErr != nil || first > last || last >= len(all) {
			return nil, refuse(http.StatusBadRequest,
				"The partition must be a number from 0 to %d, or a range such as 0-%[1]d.", len(all)-1)
		}
		all = all[first : last+1]
	}
	if len(all) > maxScanPartitions {
		return nil, refuse(http.StatusBadRequest, "At most %d partitions are read at once. Add a range to the URL, such as ?partition=0-%d.", maxScanPartitions, maxScanPartitions-1)
	}
	return all, nil
}

// ranges returns the offsets to read. It leaves out the partitions whose leaders do not answer, and says why.
func (s *selection) ranges(ctx context.Context, k *kafkaquery.Cluster) ([]kafkaquery.Range, error) {
	startTime := int64(kafkaquery.Earliest)
	if s.from > 0 {
		startTime = s.from
	}
	// The ends come first. Then no record below them can be newer than a lookup by time that found nothing.
	ends, endErr := k.Offsets(ctx, s.partitions, kafkaquery.Latest)
	starts, startErr := k.Offsets(ctx, s.partitions, startTime)
	tooNew, newErr := ends, error(nil)
	if s.to < math.MaxInt64 && !s.late {
		tooNew, newErr = k.Offsets(ctx, s.partitions, s.to+1)
	}
	var ranges []kafkaquery.Range
	for i, p := range s.partitions {
		start, hasStart := starts[p]
		end, hasEnd := ends[p]
		firstTooNew, hasTooNew := tooNew[p]
		if !hasStart || !hasEnd || !hasTooNew {
			continue
		}
		if firstTooNew >= 0 && firstTooNew < end {
			s.mayLackLate = true
		}
		for _, bound := range []int64{firstTooNew, s.before[i]} {
			if bound >= 0 {
				end = min(end, bound)
			}
		}
		if start < 0 { // All records are older than from.
			start = end
		}
		ranges = append(ranges, kafkaquery.Range{TopicPartition: p, Start: max(start, s.after[i]), End: end})
	}
	ranges, openedErr := s.skipBeforeOpening(ctx, k, ranges)
	err := errors.Join(endErr, startErr, newErr, openedErr)
	if err == nil && len(ranges) < len(s.partitions) {
		err = errors.New("a leader did not report all of its partitions")
	}
	return ranges, err
}

// skipBeforeOpening moves the start of each partition that a live tail has not read yet to the time at which
// the tail was opened. It leaves out those whose leaders do not answer.
func (s *selection) skipBeforeOpening(
	ctx context.Context, k *kafkaquery.Cluster, ranges []kafkaquery.Range,
) (kept []kafkaquery.Range, _ error) {
	isUnread := func(r kafkaquery.Range) bool { return s.after[r.Partition-s.FirstPartition()] < 0 }
	var unread []ident.TopicPartition
	for _, r := range ranges {
		if isUnread(r) {
			unread = append(unread, r.TopicPartition)
		}
	}
	if s.opened == 0 || len(unread) == 0 {
		return ranges, nil
	}
	firstNew, err := k.Offsets(ctx, unread, s.opened)
	for _, r := range ranges {
		switch offset, hasAnswered := firstNew[r.TopicPartition]; {
		case !isUnread(r):
		case !hasAnswered:
			continue
		case offset < 0: // All records are older.
			r.Start = r.End
		default:
			r.Start = max(r.Start, offset)
		}
		kept = append(kept, r)
	}
	return kept, err
}

// newScan returns a scan that ends with the user's login, or with the topic.
func (s *selection) newScan(r *request, ranges []kafkaquery.Range) *kafkaquery.Scan {
	prepare := r.cluster.NewScan
	if s.isBrief {
		prepare = r.cluster.NewBriefScan
	}
	scan, identified := prepare(ranges, s.MaxBytes), r.Now
	scan.Check = func() error {
		if time.Since(identified) >= loginInterval {
			if _, refusal := r.identify(); refusal != nil {
				return refusal
			}
			if _, err := r.readableTopic(); err != nil { // The leader may have missed a revocation.
				return err
			}
			identified = time.Now()
		}
		switch t := r.cluster.Image().Topic(s.Topic); {
		case t == nil:
			return refuse(http.StatusNotFound, "There is no topic %s.", s.Topic)
		case t.ID.String() != s.topicID:
			return errRecreated
		}
		return r.Kafka.CheckACLs()
	}
	return scan
}

// advance returns a copy of a cursor with an offset from each range. Other partitions keep their positions.
func (s *selection) advance(c cursor, ranges []kafkaquery.Range, offset func(kafkaquery.Range) int64) cursor {
	c = slices.Clone(c)
	for _, r := range ranges {
		c[r.Partition-s.partitions[0].Partition] = offset(r)
	}
	return c
}

func startOf(r kafkaquery.Range) int64 { return r.Start }
func endOf(r kafkaquery.Range) int64   { return r.End }

// link returns the address of a view of this selection, with at most one cursor. Times such as 15m become
// absolute, so that the next page covers the same range.
func (s *selection) link(r *request, view, cursorName string, c cursor) string {
	return view + "?" + s.query(r, cursorName, c).Encode()
}

func (s *selection) query(r *request, cursorName string, c cursor) url.Values {
	q := maps.Clone(r.Query)
	for name := range q {
		ofCursor := name == "after" || name == "before" || name == "id" || name == "opened"
		isUnused := strings.Join(q[name], "") == "" && name != "raw" && name != "late"
		if ofCursor || isUnused {
			q.Del(name)
		}
	}
	for name, ms := range map[string]int64{"from": s.from, "to": s.to} {
		if _, isRelative := parseAgo(strings.TrimSpace(q.Get(name))); isRelative {
			q.Set(name, time.UnixMilli(ms).UTC().Format(time.RFC3339Nano))
		}
	}
	if c != nil {
		q.Set(cursorName, c.String())
		q.Set("id", s.topicID)
	}
	return q
}

// FirstPartition returns the lowest partition that is selected.
func (s *selection) FirstPartition() int32 { return s.partitions[0].Partition }
