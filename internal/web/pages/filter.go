package pages

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"strings"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/query/kafkaquery"
	"github.com/kalda/kalda/internal/web/jsonmatch"
)

// maxFieldConditions bounds how often a search reads each record.
const maxFieldConditions = 8

// filter decides which records a search, a live tail or a download selects.
type filter struct {
	view *recordView // has the last record that matched

	key, value  partFilter
	headerName  string // empty for any
	headerValue *jsonmatch.Text
	from, to    int64 // milliseconds, inclusive

	undecoded    int // records that were left out without being decoded
	whyUndecoded error
}

// partFilter holds the conditions on a key or a value, all of which must be met.
type partFilter struct {
	text   *jsonmatch.Text
	fields []*jsonmatch.Field
	needed []string // the outermost fields that the conditions read, or nil if they read all
}

func (f *partFilter) isEmpty() bool { return f.text.IsEmpty() && len(f.fields) == 0 }

func (f *partFilter) neededFields() (names []string) {
	if !f.text.IsEmpty() {
		return nil
	}
	for _, field := range f.fields {
		name, ok := field.Member()
		if !ok {
			return nil
		}
		names = append(names, name)
	}
	return names
}

func newFilter(r *request, topic string) (*filter, error) {
	headerName, headerValue, _ := strings.Cut(r.Query.Get("header"), "=")
	f := &filter{view: newRecordView(r, topic), headerName: headerName}
	f.headerValue = jsonmatch.NewText(headerValue)
	f.key.text, f.value.text = jsonmatch.NewText(r.Query.Get("key")), jsonmatch.NewText(r.Query.Get("value"))
	for _, condition := range r.Query["field"] {
		if err := f.addField(strings.TrimSpace(condition)); err != nil {
			return nil, err
		}
	}
	f.key.needed, f.value.needed = f.key.neededFields(), f.value.neededFields()
	var fromErr, toErr error
	f.from, fromErr = r.timeParameter("from", math.MinInt64)
	f.to, toErr = r.timeParameter("to", math.MaxInt64)
	if err := cmp.Or(fromErr, toErr); err != nil {
		return nil, err
	}
	if f.from > f.to {
		return nil, refuse(http.StatusBadRequest, "The time range ends before it begins.")
	}
	return f, nil
}

func (f *filter) addField(condition string) error {
	if condition == "" {
		return nil
	}
	condition, onKey := strings.CutPrefix(condition, "key:")
	field, err := jsonmatch.ParseField(condition)
	switch {
	case err != nil:
		return refuse(http.StatusBadRequest, "A field's condition must look like items[0].price>=10, but %v.", err)
	case len(f.key.fields)+len(f.value.fields) == maxFieldConditions:
		return refuse(http.StatusBadRequest, "At most %d fields can have a condition.", maxFieldConditions)
	case onKey:
		f.key.fields = append(f.key.fields, field)
	default:
		f.value.fields = append(f.value.fields, field)
	}
	return nil
}

// matches reports whether a record is selected. An unreadable batch always is, because it might hold a match.
func (f *filter) matches(ctx context.Context, rec *kafkaquery.Record) bool {
	if rec.Err == nil && (rec.Timestamp < f.from || rec.Timestamp > f.to || !f.matchesHeaders(rec.Headers)) {
		return false
	}
	f.view.load(rec)
	switch {
	case rec.Err != nil:
		return true
	case rec.Control:
		return f.key.isEmpty() && f.value.isEmpty()
	case !f.key.isEmpty() && !f.matchesPart(ctx, &f.key, &f.view.keyPart):
		return false
	}
	return f.value.isEmpty() || f.matchesPart(ctx, &f.value, &f.view.valuePart)
}

// matchesPart decodes only the fields that the conditions need, because most records are never shown.
func (f *filter) matchesPart(ctx context.Context, wanted *partFilter, p *part) bool {
	f.view.decode(ctx, p, wanted.needed)
	found := wanted.text.In(p.data)
	for _, field := range wanted.fields {
		found = found && field.In(p.json())
	}
	if !found && p.err != nil {
		f.undecoded++
		f.whyUndecoded = cmp.Or(f.whyUndecoded, p.err)
	}
	return found
}

func (f *filter) matchesHeaders(headers batch.PackedHeaders) bool {
	if f.headerName == "" && f.headerValue.IsEmpty() {
		return true
	}
	for _, h := range headers.All() {
		if (f.headerName == "" || h.Key == f.headerName) && f.headerValue.In(h.Value) {
			return true
		}
	}
	return false
}

// undecodedWarning tells of the records that might have matched if they had been decoded, or returns nil.
func (f *filter) undecodedWarning() error {
	if f.undecoded == 0 {
		return nil
	}
	return fmt.Errorf("%s could not be decoded, and might match: %w", plural(f.undecoded, "record"), f.whyUndecoded)
}
