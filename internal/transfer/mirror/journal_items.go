package mirror

import (
	"encoding/json"
	"maps"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/mirrorlog"
)

// items are the values of one mirrorlog.Scope, by name.
type items map[string]string

// applyItem needs j.mu.
func (j *journal) applyItem(r *batch.Record) {
	scope, name, ok := mirrorlog.DecodeItemKey(r.Key)
	switch {
	case !ok:
	case r.Value == nil:
		delete(j.items[scope], name)
	case j.items[scope] == nil:
		j.items[scope] = items{name: string(r.Value)}
	default:
		j.items[scope][name] = string(r.Value)
	}
}

func (j *journal) item(owner string, section mirrorlog.Section, name string) string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.items[mirrorlog.Scope{Owner: owner, Section: section}][name]
}

func (j *journal) itemsOf(owner string, section mirrorlog.Section) items {
	j.mu.Lock()
	defer j.mu.Unlock()
	return maps.Clone(j.items[mirrorlog.Scope{Owner: owner, Section: section}])
}

// itemChanges returns the records after which a scope holds exactly the wanted items.
func (j *journal) itemChanges(owner string, section mirrorlog.Section, wanted items) []batch.Record {
	var records []batch.Record
	scope, saved := mirrorlog.Scope{Owner: owner, Section: section}, j.itemsOf(owner, section)
	for name, value := range wanted {
		if saved[name] != value {
			records = append(records, batch.Record{Key: scope.ItemKey(name), Value: []byte(value)})
		}
		delete(saved, name)
	}
	for name := range saved {
		records = append(records, batch.Record{Key: scope.ItemKey(name)})
	}
	return records
}

func encodeItems[T any](values []T, nameOf func(T) string) items {
	encoded := items{}
	for _, v := range values {
		text, _ := json.Marshal(v) // The types hold only strings.
		encoded[nameOf(v)] = string(text)
	}
	return encoded
}

// decodeItems passes over what no mirror has written.
func decodeItems[T any](encoded items) (values []T) {
	for _, text := range sortedValues(encoded) {
		var v T
		if json.Unmarshal([]byte(text), &v) == nil {
			values = append(values, v)
		}
	}
	return values
}
