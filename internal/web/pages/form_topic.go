package pages

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/web/actions"
)

// newTopicForm is offered to every user, because the permission depends on the name.
func newTopicForm(_ context.Context, r *request) (any, error) {
	r.Title = "New topic"
	return struct{}{}, nil
}

func createTopic(ctx context.Context, r *request) (o actions.Outcome, err error) {
	name := strings.TrimSpace(r.Form.Get("name"))
	r.attempt.Target = name
	partitions, partitionsErr := r.formNumber("partitions", 32)
	factor, factorErr := r.formNumber("replication", 16)
	settings, settingsErr := r.formPairs("settings")
	if err := cmp.Or(partitionsErr, factorErr, settingsErr); err != nil {
		return o, err
	}
	t := actions.NewTopic{Name: name, Partitions: int32(partitions), Factor: int16(factor)}
	for _, s := range settings {
		t.Settings = append(t.Settings, actions.Change{Key: s.name, Value: new(strings.TrimSpace(s.value))})
	}
	if err := actions.CreateTopic(ctx, r.cluster, r.Kafka.Controller, t); err != nil {
		return o, err
	}
	o.Message, o.Next = "The topic "+name+" is created.", "topics"
	o.Details = []any{"partitions", partitions, "replication", factor, "settings", fmt.Sprint(t.Settings)}
	exists := func(img *meta.Image) bool { return img.Topic(name) != nil }
	if r.User.SeesTopic(name) && r.awaitImage(exists) {
		o.Next += "/" + name
	}
	return o, nil
}

// The form has two fields for each key: the topic's own value, and what that was when the form was first
// shown. Only the differences are sent, so that another user's changes meanwhile are kept.
const (
	newValuePrefix = "set."
	oldValuePrefix = "was."
)

type settingsEditor struct {
	Topic    string
	Settings []editedSetting
	changes  []actions.Change
	DataLoss []string
}

type editedSetting struct{ Name, InEffect, Old, New string }

// Consent is what the form submits to confirm these warnings, and no others.
func (e *settingsEditor) Consent() string { return strings.Join(e.DataLoss, " ") }

func newSettingsEditor(ctx context.Context, r *request) (*settingsEditor, error) {
	t, err := r.topic(acl.AlterConfigs)
	if err != nil {
		return nil, err
	}
	e, inEffect := &settingsEditor{Topic: t.Name, changes: r.changedSettings()}, map[string]string{}
	settings, err := r.cluster.TopicSettings(ctx, t)
	if err != nil { // A change may be what gives the topic a leader again.
		r.warn(err)
		settings = r.localSettings(t)
	}
	for _, s := range settings {
		row := editedSetting{Name: s.Name, InEffect: unknown}
		isOwn := s.Source == kmsg.ConfigSourceDynamicTopicConfig
		if s.Value != nil && (isOwn || err == nil) { // This node's defaults need not be the leader's.
			row.InEffect, inEffect[s.Name] = *s.Value, *s.Value
		}
		if r.Form.Has(newValuePrefix + s.Name) {
			row.Old, row.New = r.Form.Get(oldValuePrefix+s.Name), r.Form.Get(newValuePrefix+s.Name)
		} else if isOwn {
			row.Old, row.New = inEffect[s.Name], inEffect[s.Name]
		}
		if !s.IsSensitive {
			e.Settings = append(e.Settings, row)
		}
	}
	slices.SortFunc(e.Settings, by(func(s editedSetting) string { return s.Name }))
	e.DataLoss = actions.DataLoss(inEffect, e.changes)
	return e, nil
}

func (r *request) changedSettings() (changes []actions.Change) {
	for _, field := range slices.Sorted(maps.Keys(r.Form)) {
		key, isSetting := strings.CutPrefix(field, newValuePrefix)
		value := strings.TrimSpace(r.Form.Get(field))
		switch {
		case !isSetting || value == r.Form.Get(oldValuePrefix+key):
		case value == "":
			changes = append(changes, actions.Change{Key: key})
		default:
			changes = append(changes, actions.Change{Key: key, Value: &value})
		}
	}
	return changes
}

func settingsForm(ctx context.Context, r *request) (any, error) { return newSettingsEditor(ctx, r) }

func changeSettings(ctx context.Context, r *request) (o actions.Outcome, err error) {
	e, err := newSettingsEditor(ctx, r)
	switch {
	case err != nil:
		return o, err
	case len(e.changes) == 0:
		return o, refuse(http.StatusBadRequest, "No value is changed.")
	case len(e.DataLoss) > 0 && r.Form.Get("consent") != e.Consent():
		return o, refuse(http.StatusConflict, "Nothing is saved yet, because this change needs your confirmation.")
	}
	if err := actions.ChangeSettings(ctx, r.cluster, e.Topic, e.changes); err != nil {
		return o, err
	}
	o.Message, o.Next = "Changed "+plural(len(e.changes), "setting")+".", "topics/"+e.Topic
	o.Details = []any{"settings", fmt.Sprint(e.changes)} // No valid key of a topic holds a secret.
	return o, nil
}
