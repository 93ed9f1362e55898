package pages

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/query/kafkaquery"
	"github.com/kalda/kalda/internal/web/actions"
)

// maxSuggestions bounds the subjects that the form proposes. Any other can be typed.
const maxSuggestions = 500

type newRecord struct {
	Topic    string
	Subjects []string
}

// produceForm selects the topic's own subjects, since plain text would break the consumers of such a topic.
func produceForm(ctx context.Context, r *request) (any, error) {
	t, err := r.topic(acl.Write)
	if err != nil {
		return nil, err
	}
	if r.Form == nil && r.IsMirror(t.Name) {
		return nil, refuse(http.StatusConflict, "%s takes no writes until its mirror is promoted, or its restore has ended.", t.Name)
	}
	var subjects []string
	if r.schemas != nil {
		subjects, err = r.schemas.Subjects(ctx)
		r.warn(err)
	}
	if r.Form == nil {
		r.Form = url.Values{}
		for _, field := range []string{"key", "value"} {
			if subject := t.Name + "-" + field; slices.Contains(subjects, subject) {
				r.Form.Set(field+"_subject", subject)
			}
		}
	}
	return &newRecord{t.Name, subjects[:min(len(subjects), maxSuggestions)]}, nil
}

func produce(ctx context.Context, r *request) (none actions.Outcome, err error) {
	t, err := r.topic(acl.Write)
	if err != nil {
		return none, err
	}
	var rec batch.Record
	var keyErr, valueErr error
	if r.Form.Get("key") != "" {
		rec.Key, keyErr = r.serialize(ctx, "key")
	}
	if !r.Form.Has("tombstone") {
		rec.Value, valueErr = r.serialize(ctx, "value")
	} else if r.Form.Get("value") != "" {
		valueErr = refuse(http.StatusBadRequest, "A tombstone has no value.")
	}
	headers, headerErr := r.formPairs("headers")
	if err := cmp.Or(keyErr, valueErr, headerErr); err != nil {
		return none, err
	}
	for _, h := range headers {
		rec.Headers = append(rec.Headers, batch.Header{Key: h.name, Value: []byte(h.value)})
	}
	return r.produceRecord(ctx, t, actions.ByKey, rec)
}

// serialize returns the bytes of the form's key or value: its text, or its JSON encoded for a subject.
func (r *request) serialize(ctx context.Context, field string) ([]byte, error) {
	text, subject := []byte(r.formText(field)), strings.TrimSpace(r.Form.Get(field+"_subject"))
	switch {
	case subject == "":
		return text, nil
	case r.schemas == nil:
		return nil, errNoRegistry
	}
	data, err := r.schemas.Encode(ctx, subject, strings.TrimSpace(r.Form.Get(field+"_message")), text)
	if err != nil {
		return nil, refuse(http.StatusBadRequest, "The %s cannot be encoded for %s: %v", field, subject, err)
	}
	return data, nil
}

// produceRecord writes to the form's partition, or else to the given one.
func (r *request) produceRecord(
	ctx context.Context, t *meta.Topic, partition int32, rec batch.Record,
) (o actions.Outcome, err error) {
	chosen, err := r.formNumber("partition", 32)
	if err != nil {
		return o, err
	}
	if chosen >= 0 {
		partition = int32(chosen)
	}
	at, err := actions.Produce(ctx, r.cluster, t, partition, rec)
	if err != nil {
		return o, err
	}
	o.Message = fmt.Sprintf("The record is at offset %s of partition %d.", formatNumber(at.Offset), at.Partition)
	o.Details = []any{"partition", at.Partition, "offset", at.Offset, "tombstone", rec.Value == nil}
	o.Next = "topics/" + t.Name
	if r.whyNoContents() == "" && r.User.May(acl.Read, acl.Topic, t.Name) {
		o.Next += fmt.Sprintf("/records?partition=%d&offset=%d&single=1", at.Partition, at.Offset)
	}
	return o, nil
}

// original is the record to resend.
type original struct {
	actions.Position
	TopicID string
	Record  *recordRow
}

func (r *request) original() (*original, error) {
	t, err := r.readableTopic()
	if err != nil {
		return nil, err
	}
	index, err := strconv.ParseInt(r.Query.Get("partition"), 10, 32)
	if err != nil || t.Partition(int32(index)) == nil {
		return nil, refuse(http.StatusBadRequest, "The partition must be a number from 0 to %d.", len(t.Partitions)-1)
	}
	o := &original{TopicID: t.ID.String()}
	o.TopicPartition = ident.TopicPartition{Topic: t.Name, Partition: int32(index)}
	o.Offset, err = parseOffset(r.Query.Get("offset"))
	return o, err
}

func resendForm(ctx context.Context, r *request) (any, error) {
	o, err := r.original()
	if err != nil {
		return nil, err
	}
	view := newRecordView(r, o.Topic)
	_, err = r.cluster.ReadRecords(ctx, o.TopicPartition, o.Offset, func(rec *kafkaquery.Record) bool {
		if rec.Offset == o.Offset {
			view.load(rec)
			o.Record = new(view.row(ctx, o.TopicPartition, false))
		}
		return false
	})
	if o.Record == nil {
		return nil, cmp.Or(err, refuse(http.StatusNotFound, "There is no record at offset %d.", o.Offset))
	}
	return o, nil
}

// resend keeps a record in its partition, because its producer may not have had Java's partitioner.
func resend(ctx context.Context, r *request) (none actions.Outcome, err error) {
	o, err := r.original()
	if err != nil {
		return none, err
	}
	if r.Form.Get("id") != o.TopicID {
		return none, refuse(http.StatusConflict, "The topic was deleted and created again. Nothing was sent.")
	}
	r.attempt.Target = cmp.Or(strings.TrimSpace(r.Form.Get("topic")), o.Topic)
	target, err := r.namedTopic(acl.Write, r.attempt.Target)
	if err != nil {
		return none, err
	}
	rec, err := actions.Copy(ctx, r.cluster, o.Position, kafkaquery.Outcome(r.Form.Get("consent")))
	if err != nil {
		return none, err
	}
	partition := o.Partition
	if target.Name != o.Topic {
		partition = actions.ByKey
	}
	outcome, err := r.produceRecord(ctx, target, partition, rec)
	from := fmt.Sprintf("%s-%d@%d", o.Topic, o.Partition, o.Offset)
	outcome.Details = append(outcome.Details, "original", from)
	return outcome, err
}
