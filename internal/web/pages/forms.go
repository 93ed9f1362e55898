package pages

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/access"
	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/web/actions"
)

const (
	maxFormBytes = 2 << 20
	maxFormLines = 100 // of headers or settings
	// receiptParameter makes the page after an action show that action's message.
	receiptParameter = "done"
)

// form is the page of one action. A GET shows it, and a POST to the same address submits it.
type form struct {
	path, section string
	action        string // also names the template
	show          builder
	submit        func(context.Context, *request) (actions.Outcome, error)
}

func (c *console) handleForms(mux *http.ServeMux) {
	for _, f := range []form{
		{"/topics/{topic}/produce", "Topics", "produce", produceForm, produce},
		{"/topics/{topic}/resend", "Topics", "resend", resendForm, resend},
		{"/topics/{topic}/settings", "Topics", "change-settings", settingsForm, changeSettings},
		{"/new-topic", "Topics", "create-topic", newTopicForm, createTopic},
		{"/group/reset", "Groups", "reset-offsets", resetForm, resetOffsets},
		administrative(form{
			"/topics/{topic}/partitions", "Topics", "add-partitions", partitionsForm, addPartitions,
		}),
		administrative(form{"/topics/{topic}/delete", "Topics", "delete-topic", deletionForm, deleteTopic}),
		administrative(form{"/user/rights", "Users", "change-rights", rightsForm, changeRights}),
	} {
		r := route{section: f.section, template: f.action, action: f.action}
		r.build, r.slots, r.timeout = f.get, c.rendering, pageTimeout
		mux.Handle("GET "+f.path, c.serve(r))
		r.build, r.slots, r.timeout = f.post, c.acting, actions.Timeout+pageTimeout
		mux.Handle("POST "+f.path, c.serve(r))
	}
}

// administrative returns the form for only those users whom Guard.CheckAdministrator admits.
func administrative(f form) form {
	show, submit := f.show, f.submit
	f.show = func(ctx context.Context, r *request) (any, error) {
		if err := r.Kafka.Actions.CheckAdministrator(r.User); err != nil {
			return nil, err
		}
		return show(ctx, r)
	}
	f.submit = func(ctx context.Context, r *request) (actions.Outcome, error) {
		if err := r.Kafka.Actions.CheckAdministrator(r.User); err != nil {
			return actions.Outcome{}, err
		}
		return submit(ctx, r)
	}
	return f
}

func (f form) get(ctx context.Context, r *request) (any, error) {
	if err := r.Kafka.Actions.CheckOffered(r.http); err != nil {
		return nil, err
	}
	return f.show(ctx, r)
}

// post runs the action, and redirects to its result. After a failure it shows the form again, as it was
// filled in. The guard has already admitted the request.
func (f form) post(ctx context.Context, r *request) (any, error) {
	if err := r.readForm(); err != nil {
		return nil, err
	}
	outcome, failure := r.Kafka.Actions.Once(r.http, r.User, func() (actions.Outcome, error) {
		// A double click closes the first request's connection, which must not interrupt its action.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), actions.Timeout)
		defer cancel()
		return f.submit(ctx, r)
	})
	r.attempt.Outcome, r.attempt.Err = outcome, failure
	if failure == nil {
		r.redirect(outcome)
		return nil, nil
	}
	model, err := f.show(ctx, r)
	if err != nil {
		return nil, failure
	}
	refusal := access.RefusalOf(failure)
	r.Failure = oneLine(refusal)
	refusal.WriteHeader(r.response)
	return model, nil
}

func (r *request) readForm() error {
	r.http.Body = http.MaxBytesReader(r.response, r.http.Body, maxFormBytes)
	err := r.http.ParseForm()
	if errors.As(err, new(*http.MaxBytesError)) {
		return refuse(http.StatusRequestEntityTooLarge, "A form can hold at most %s.", formatBytes(maxFormBytes))
	}
	if err != nil {
		return refuse(http.StatusBadRequest, "The form is malformed or incomplete.")
	}
	r.Form = r.http.PostForm
	return nil
}

// redirect keeps the address relative, unlike http.Redirect, so that it works below a proxy's sub-path.
func (r *request) redirect(o actions.Outcome) {
	separator := "?"
	if strings.Contains(o.Next, "?") {
		separator = "&"
	}
	r.response.Header().Set("Location", r.Root()+o.Next+separator+receiptParameter+"="+o.Receipt)
	r.response.WriteHeader(http.StatusSeeOther)
}

// awaitImage reports whether this node's metadata shows a change within a second.
func (r *request) awaitImage(hasChanged func(*meta.Image) bool) bool {
	for range 20 {
		if hasChanged(r.cluster.Image()) {
			return true
		}
		time.Sleep(50 * time.Millisecond)
	}
	return false
}

// logAttempt logs a submitted form. refusal is the error, if any, that kept it from reaching its action.
func (r *request) logAttempt(refusal error) {
	a := *r.attempt
	a.User, a.Err = r.User, cmp.Or(a.Err, refusal)
	a.Target = cmp.Or(a.Target, r.http.PathValue("topic"), r.Query.Get("name"))
	r.Kafka.Actions.Log(r.http, a)
}

// formNumber reads a field that holds a number of at most so many bits. It returns -1 for an empty one.
func (r *request) formNumber(name string, bits int) (int64, error) {
	text := strings.TrimSpace(r.Form.Get(name))
	if text == "" {
		return -1, nil
	}
	n, err := strconv.ParseInt(text, 10, bits)
	if err != nil || n < 0 {
		return 0, refuse(http.StatusBadRequest, "The field %s must be empty, or a number from 0 to %d.", name, int64(1)<<(bits-1)-1)
	}
	return n, nil
}

// formText reads a text area. Browsers send each line break as CR LF.
func (r *request) formText(name string) string {
	return strings.ReplaceAll(r.Form.Get(name), "\r\n", "\n")
}

type pair struct{ name, value string }

// formPairs reads a text area with a name=value on each line.
func (r *request) formPairs(field string) (pairs []pair, err error) {
	for line := range strings.SplitSeq(r.formText(field), "\n") {
		if strings.TrimSpace(line) == "" {
			continue
		}
		name, value, found := strings.Cut(line, "=")
		if !found || len(pairs) == maxFormLines {
			return nil, refuse(http.StatusBadRequest, "The %s must be up to %d lines like name=value.", field, maxFormLines)
		}
		pairs = append(pairs, pair{strings.TrimSpace(name), value})
	}
	return pairs, nil
}

// Nonce returns a new value for actions.NonceField.
func (*request) Nonce() string { return rand.Text() }

// Done returns the message of the action that has led to this page, or "".
func (r *request) Done() string {
	// A form that is sent again keeps the address with the earlier receipt.
	if r.User == nil || r.Kafka == nil || r.attempt != nil || !r.Query.Has(receiptParameter) {
		return ""
	}
	return r.Kafka.Actions.Message(r.Query.Get(receiptParameter))
}

// OffersActions reports whether this client gets links to forms.
func (r *request) OffersActions() bool { return r.Kafka.Actions.CheckOffered(r.http) == nil }

func (r *request) offersAdministration() bool {
	return r.OffersActions() && r.Kafka.Actions.CheckAdministrator(r.User) == nil
}

// MayProduce reports whether to offer the form for a new record.
func (r *request) MayProduce(topic string) bool {
	takesWrites := !meta.IsInternalTopic(topic) && !r.IsMirror(topic)
	return r.OffersActions() && takesWrites && r.User.May(acl.Write, acl.Topic, topic)
}

// MayConfigure reports whether to offer the form for a topic's settings.
func (r *request) MayConfigure(topic string) bool {
	return r.OffersActions() && r.User.May(acl.AlterConfigs, acl.Topic, topic)
}

// MayReset reports whether to offer the form for a group's offsets.
func (r *request) MayReset(group string) bool {
	return r.OffersActions() && r.User.May(acl.Read, acl.Group, group)
}
