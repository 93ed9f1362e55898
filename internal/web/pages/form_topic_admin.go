package pages

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/web/actions"
)

// isInternal reports whether a topic has the name of one that belongs to the brokers.
func isInternal(topic string) bool { return strings.HasPrefix(topic, "__") }

// MayAddPartitions reports whether to offer the form for more partitions.
func (r *request) MayAddPartitions(topic string) bool {
	return r.offersAdministration() && !isInternal(topic) && !r.IsMirror(topic) &&
		r.User.May(acl.Alter, acl.Topic, topic)
}

// MayDelete reports whether to offer the form that deletes a topic.
func (r *request) MayDelete(topic string) bool {
	return r.offersAdministration() && !isInternal(topic) && r.User.May(acl.Delete, acl.Topic, topic)
}

// administeredTopic returns the topic that the path names. A submitted form must have been shown for that
// very topic, and not for an earlier one with the same name.
func (r *request) administeredTopic(op acl.Operation) (*meta.Topic, error) {
	t, err := r.topic(op)
	switch {
	case err != nil:
		return nil, err
	case isInternal(t.Name):
		return nil, refuse(http.StatusForbidden, "The console neither deletes an internal topic nor adds partitions to it.")
	case r.attempt != nil && r.Form.Get("id") != t.ID.String():
		return nil, refuse(http.StatusConflict, "The topic %s has been created again since this form was opened. Nothing is changed.", t.Name)
	}
	return t, nil
}

type partitionsEditor struct {
	*meta.Topic
	Compacted bool // false if the user may not see the settings
}

func partitionsForm(ctx context.Context, r *request) (any, error) {
	t, err := r.administeredTopic(acl.Alter)
	if err != nil {
		return nil, err
	}
	e := &partitionsEditor{Topic: t}
	if r.User.May(acl.DescribeConfigs, acl.Topic, t.Name) {
		e.Compacted = slices.ContainsFunc(topicSettings(ctx, r, t), func(s settingRow) bool {
			return s.Name == "cleanup.policy" && slices.Contains(schema.ParseList(s.Value.Text), "compact")
		})
	}
	return e, nil
}

func addPartitions(ctx context.Context, r *request) (o actions.Outcome, err error) {
	t, err := r.administeredTopic(acl.Alter)
	if err != nil {
		return o, err
	}
	before := len(t.Partitions)
	total, err := r.formNumber("total", 32)
	switch {
	case err != nil || total <= int64(before):
		return o, refuse(http.StatusBadRequest, "The topic has %s, so the new total must be a larger number.", plural(before, "partition"))
	case r.Form.Get("consent") == "":
		return o, refuse(http.StatusConflict, "Nothing is changed yet. Confirm that keys may move to other partitions.")
	}
	if err := actions.AddPartitions(ctx, r.cluster, r.Kafka.Controller, t.Name, int32(total)); err != nil {
		return o, err
	}
	r.awaitImage(func(img *meta.Image) bool {
		grown := img.Topic(t.Name)
		return grown != nil && len(grown.Partitions) >= int(total)
	})
	o.Message, o.Next = fmt.Sprintf("The topic %s now has %d partitions.", t.Name, total), "topics/"+t.Name
	o.Details = []any{"before", before, "partitions", total}
	return o, nil
}

// topicDeletion shows what would be lost, and whether the topic is still in use.
type topicDeletion struct {
	Topic  topicRow
	Groups *groupList
}

func deletionForm(ctx context.Context, r *request) (any, error) {
	t, err := r.administeredTopic(acl.Delete)
	if err != nil {
		return nil, err
	}
	d := &topicDeletion{Topic: topicRow{Topic: t}}
	d.Topic.addTotals(loadLogs(ctx, r, partitionsOf(t)))
	d.Topic.Rates = loadRates(ctx, r, t.Name).ofTopic(t)
	d.Groups = readersOf(ctx, r, t)
	return d, nil
}

func deleteTopic(ctx context.Context, r *request) (o actions.Outcome, err error) {
	t, err := r.administeredTopic(acl.Delete)
	if err != nil {
		return o, err
	}
	if strings.TrimSpace(r.Form.Get("confirm")) != t.Name {
		return o, refuse(http.StatusBadRequest, "Nothing is deleted. Type the topic's name exactly: %s", t.Name)
	}
	if err := actions.DeleteTopic(ctx, r.cluster, r.Kafka.Controller, t); err != nil {
		return o, err
	}
	r.awaitImage(func(img *meta.Image) bool { return img.Topic(t.Name) == nil })
	o.Message, o.Next = "The topic "+t.Name+" is deleted.", "topics"
	o.Details = []any{"id", t.ID.String(), "partitions", len(t.Partitions)}
	return o, nil
}
