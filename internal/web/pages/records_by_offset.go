package pages

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

// How many of a record's headers are shown.
const (
	maxListedHeaders = 4
	maxHeaders       = 100
)

const (
	maxHeaderBytes = 2 * maxValue // shown on a record's own page, after which its headers get only previews
	maxPageBytes   = 32 << 20     // read for the records before an offset
)

type recordList struct {
	ident.TopicPartition
	LastPartition int
	Start, End    int64
	From, Next    int64 // the page has all records between these offsets
	backward      bool  // the page ends at Next, and From is yet to be found
	Single        bool  // one record, at length
	Records       []recordRow
	view          *recordView
}

type recordRow struct {
	ident.TopicPartition
	Offset, Timestamp int64
	Key, Value        value
	Size              int64 // of the value, as stored
	Headers           []headerRow
	MoreHeaders       int
	Outcome           kafkaquery.Outcome
	Note              string // instead of key and value
}

type headerRow struct {
	Key   string
	Value value
}

// readableTopic returns the topic that the path names, if this request may get its records.
func (r *request) readableTopic() (*meta.Topic, error) {
	t, err := r.topic(acl.Read)
	if err != nil {
		return nil, err
	}
	if reason := r.whyNoContents(); reason != "" {
		return nil, refuse(http.StatusForbidden, "%s", reason)
	}
	return t, nil
}

// namesOffset reports whether an address asks for a position in one partition. The cursor of a selection is
// also called before, but it comes with the topic's id.
func namesOffset(q url.Values) bool {
	hasStart := strings.TrimSpace(q.Get("offset")+q.Get("time")) != ""
	hasEnd := q.Has("before") && !q.Has("id")
	return hasStart || hasEnd || q.Has("single")
}

// recordsByOffsetPage shows one record, or a part of one partition in the order of a consumer.
func recordsByOffsetPage(ctx context.Context, r *request) (any, error) {
	t, err := r.readableTopic()
	if err != nil {
		return nil, err
	}
	l := &recordList{LastPartition: len(t.Partitions) - 1, Single: r.Query.Has("single")}
	l.view = newRecordView(r, t.Name)
	index, err := strconv.Atoi(cmp.Or(r.Query.Get("partition"), "0"))
	if err != nil || index < 0 || index > l.LastPartition {
		return nil, refuse(http.StatusBadRequest, "The partition must be a number from 0 to %d.", l.LastPartition)
	}
	l.TopicPartition = ident.TopicPartition{Topic: t.Name, Partition: int32(index)}
	if r.Query.Get("partition") == "" {
		l.TopicPartition = firstWithRecords(ctx, r, partitionsOf(t))
	}
	if err := l.seek(ctx, r); err != nil {
		return nil, err
	}
	if l.backward {
		r.warn(l.readBackward(ctx, r))
		return l, nil
	}
	l.Next, err = r.cluster.ReadRecords(ctx, l.TopicPartition, l.From, func(rec *kafkaquery.Record) bool {
		l.Records = append(l.Records, l.row(ctx, rec))
		return !l.Single && len(l.Records) < pageSize
	})
	r.warn(err)
	return l, nil
}

// EndOfLog is a value of the parameter before that stays beyond the records which are written later.
func (*recordList) EndOfLog() int64 { return math.MaxInt64 }

// readBackward reads the records before Next. Compaction may have left any gaps between their offsets.
func (l *recordList) readBackward(ctx context.Context, r *request) error {
	older := kafkaquery.Range{TopicPartition: l.TopicPartition, Start: l.Start, End: l.Next}
	scan := r.cluster.NewScan([]kafkaquery.Range{older}, maxPageBytes)
	defer scan.Close()
	keep := func(_ ident.TopicPartition, rec *kafkaquery.Record) (recordRow, bool) {
		return l.row(ctx, rec), true
	}
	count := pageSize
	if l.Single {
		count = 1
	}
	l.Records = kafkaquery.Newest(ctx, scan, count, keep)
	slices.SortFunc(l.Records, by(func(row recordRow) int64 { return row.Offset }))
	l.From = scan.Ranges[0].End
	return errors.Join(scan.Err(), ctx.Err())
}

func (l *recordList) row(ctx context.Context, rec *kafkaquery.Record) recordRow {
	l.view.load(rec)
	return l.view.row(ctx, l.TopicPartition, l.Single)
}

// DownloadURL returns the link to this record alone, whole and as it is stored.
func (row recordRow) DownloadURL() string {
	return fmt.Sprintf("topics/%s/download?raw=1&partition=%d&after=%v&before=%v",
		row.Topic, row.Partition, cursor{row.Offset}, cursor{row.Offset + 1})
}

func firstWithRecords(ctx context.Context, r *request, among []ident.TopicPartition) ident.TopicPartition {
	ends, _ := r.cluster.Offsets(ctx, among, kafkaquery.Latest) // Only the chosen one has to be available.
	for _, p := range among {
		if ends[p] > 0 {
			return p
		}
	}
	return among[0]
}

// seek finds the log's ends and where the page begins or ends. By default it ends with the log.
func (l *recordList) seek(ctx context.Context, r *request) (err error) {
	offsetAt := func(timestamp int64) int64 {
		offsets, lookupErr := r.cluster.Offsets(ctx, []ident.TopicPartition{l.TopicPartition}, timestamp)
		err = cmp.Or(err, lookupErr)
		return offsets[l.TopicPartition]
	}
	l.Start, l.End = offsetAt(kafkaquery.Earliest), offsetAt(kafkaquery.Latest)
	switch at, offset := strings.TrimSpace(r.Query.Get("time")), strings.TrimSpace(r.Query.Get("offset")); {
	case err != nil:
	case at != "":
		timestamp, ok := parseTime(at, r.Now)
		if !ok {
			return errBadTime
		}
		l.From = offsetAt(max(0, timestamp))
		if l.From < 0 {
			l.From = l.End
		}
	case offset != "":
		l.From, err = parseOffset(offset)
	case r.Query.Has("before"):
		l.From, err = parseOffset(r.Query.Get("before"))
		l.backward = true
	default:
		l.From, l.backward = l.End, true
	}
	l.From = max(l.Start, min(l.From, l.End))
	l.Next = l.From
	return err
}

func parseOffset(text string) (int64, error) {
	offset, err := strconv.ParseInt(strings.ReplaceAll(text, ",", ""), 10, 64)
	if err != nil || offset < 0 {
		return 0, refuse(http.StatusBadRequest, "The offset must be a whole number, 0 or more.")
	}
	return offset, nil
}

var errBadTime = refuse(http.StatusBadRequest, "The time must look like 2025-03-01 14:30, 2025-03-01T14:30:00+01:00, 15m (ago) or 1740839400000 (milliseconds since 1970).")

func parseTime(text string, now time.Time) (ms int64, ok bool) {
	if ms, err := strconv.ParseInt(text, 10, 64); err == nil {
		return ms, ms >= 0
	}
	if ago, isRelative := parseAgo(text); isRelative {
		return now.Add(-ago).UnixMilli(), true
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly} {
		if t, err := time.Parse(layout, strings.Replace(text, " ", "T", 1)); err == nil {
			return t.UnixMilli(), true
		}
	}
	return 0, false
}

// parseAgo reads a duration such as 1h30m, or whole days such as 7d.
func parseAgo(text string) (ago time.Duration, ok bool) {
	if number, isDays := strings.CutSuffix(text, "d"); isDays {
		days, err := strconv.ParseUint(number, 10, 16) // More days could overflow a Duration.
		return time.Duration(days) * 24 * time.Hour, err == nil
	}
	ago, err := time.ParseDuration(text)
	return ago.Abs(), err == nil
}

// noteOn returns what stands in place of the key and value of a marker or an unreadable batch, or "".
func noteOn(rec *kafkaquery.Record) string {
	switch {
	case rec.Err != nil:
		return rec.Err.Error()
	case rec.Control: // Its key is a version and a type, of two bytes each.
		markers := map[string]string{"\x00\x00\x00\x00": "abort marker", "\x00\x00\x00\x01": "commit marker"}
		return cmp.Or(markers[string(rec.Key)], "control record")
	}
	return ""
}

func (v *recordView) row(ctx context.Context, p ident.TopicPartition, atLength bool) recordRow {
	rec := v.stored
	row := recordRow{TopicPartition: p, Offset: rec.Offset, Timestamp: rec.Timestamp, Note: noteOn(rec)}
	if row.Note != "" {
		return row
	}
	limit, headers := maxPreview, min(rec.Headers.Len(), maxListedHeaders)
	if atLength {
		limit, headers = maxValue, min(rec.Headers.Len(), maxHeaders)
	}
	row.Key, row.Value = v.key(ctx).preview(limit/4), v.value(ctx).preview(limit)
	if atLength && !v.raw {
		row.Value.indentJSON(v.value(ctx).data)
	}
	row.Size = int64(len(rec.Value))
	row.Outcome, row.MoreHeaders = rec.Outcome, rec.Headers.Len()-headers
	room := maxHeaderBytes
	for i, h := range rec.Headers.All() {
		if i == headers {
			break
		}
		headerLimit := maxPreview / 4
		if atLength {
			headerLimit = max(maxPreview, min(len(h.Value), maxValue, room))
			room -= min(len(h.Value), headerLimit)
		}
		row.Headers = append(row.Headers, headerRow{displayName(h.Key), preview(h.Value, headerLimit)})
	}
	return row
}
