package subjects

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/core/sortedmap"
	"github.com/kalda/kalda/internal/format/schemalog"
)

// Version is one version of a subject. It is immutable once it is in a State.
type Version = schemalog.Schema

// State is the registry at one offset. The zero value is empty. Any number of goroutines may read a State
// while one applies records to a Copy of it.
type State struct {
	// Each key of these five ends with the version's subject and number.
	versions    index
	byID        index // after the context and id
	byGUID      index // after the digest, and again after a stored guid that differs
	byWords     index // after the wordSum of the text, the digest, the context and the id
	byReference index // after each subject and number that it refers to

	// clashes holds the records that were skipped because their id named another schema, by subject and number.
	clashes index

	highestID      sortedmap.Map[int32]              // by context
	retired        sortedmap.Map[*schemalog.Retired] // by context and id
	configs, modes sortedmap.Map[schemalog.Settings] // by subject or scope
	// spellings lists the other spellings of a key that the log has values for. Compaction compares bytes, so
	// each needs its own tombstone.
	spellings sortedmap.Map[[]string]
}

type index = sortedmap.Map[*Version]

// indexKey returns a string that sorts by name and then by number.
func indexKey(name string, number int32) string {
	return name + "\x00" + string(binary.BigEndian.AppendUint32(make([]byte, 0, 4), uint32(number)))
}

func withPrefix(m *index, prefix string) iter.Seq[*Version] {
	return func(yield func(*Version) bool) {
		m.Ascend(prefix, func(key string, v *Version) bool { return strings.HasPrefix(key, prefix) && yield(v) })
	}
}

// Copy returns an independent State, in constant time.
func (s *State) Copy() *State {
	return &State{
		versions: *s.versions.Copy(), byID: *s.byID.Copy(), byGUID: *s.byGUID.Copy(),
		byReference: *s.byReference.Copy(), highestID: *s.highestID.Copy(), clashes: *s.clashes.Copy(),
		configs: *s.configs.Copy(), modes: *s.modes.Copy(), spellings: *s.spellings.Copy(),
		retired: *s.retired.Copy(), byWords: *s.byWords.Copy(),
	}
}

// Apply applies the log's next record, or returns why it is skipped. Unknown types of records have no effect.
func (s *State) Apply(r schemalog.Record) error {
	key, err := schemalog.DecodeKey(r.Key)
	if err != nil {
		return fmt.Errorf("reading the key: %w", err)
	}
	switch key.Type {
	case schemalog.TypeSchema:
		s.applySpelling(key, r)
		return s.applySchema(key, r.Value)
	case schemalog.TypeConfig:
		s.applySpelling(key, r)
		return applySettings(&s.configs, key.Subject, r.Value)
	case schemalog.TypeMode:
		s.applySpelling(key, r)
		return applySettings(&s.modes, key.Subject, r.Value)
	case schemalog.TypeDeleteSubject:
		s.applySpelling(key, r)
		return s.applyDeleteSubject(key.Subject, r.Value)
	case schemalog.TypeClearSubject:
		for _, v := range slices.Collect(s.within(key.Subject)) {
			if v.Deleted && r.Value != nil {
				s.remove(v)
			}
		}
	case schemalog.TypeNoop:
		if key.RetiredID > 0 {
			return s.applyRetired(key, r.Value)
		}
	}
	return nil
}

// applyRetired keeps an id retired even if the value is unreadable. Only an operator writes its tombstone.
func (s *State) applyRetired(key schemalog.Key, value []byte) error {
	at := indexKey(key.Context, key.RetiredID)
	if value == nil {
		s.retired.Delete(at)
		return nil
	}
	retired := new(schemalog.Retired)
	s.retired.Set(at, retired)
	s.reserveID(key.Context, key.RetiredID)
	return json.Unmarshal(value, retired)
}

func (s *State) applySpelling(key schemalog.Key, r schemalog.Record) {
	current := key.Encode()
	if bytes.Equal(current, r.Key) {
		return
	}
	others, _ := s.spellings.Get(string(current))
	others = slices.DeleteFunc(slices.Clone(others), func(k string) bool { return k == string(r.Key) })
	if r.Value != nil {
		others = append(others, string(r.Key))
	}
	if len(others) == 0 {
		s.spellings.Delete(string(current))
	} else {
		s.spellings.Set(string(current), others)
	}
}

// tombstones returns the records that delete a key in all of its spellings.
func (s *State) tombstones(key schemalog.Key) []schemalog.Record {
	records := []schemalog.Record{{Key: key.Encode()}}
	others, _ := s.spellings.Get(string(records[0].Key))
	for _, other := range others {
		records = append(records, schemalog.Record{Key: []byte(other)})
	}
	return records
}

func (s *State) applySchema(key schemalog.Key, value []byte) error {
	at := indexKey(key.Subject, key.Version)
	s.clashes.Delete(at)
	old, _ := s.versions.Get(at)
	if value == nil {
		s.remove(old)
		return nil
	}
	v, err := schemalog.DecodeSchema(value)
	if err != nil {
		return err
	}
	context := contextOf(v.Subject)
	s.reserveID(context, v.ID)
	if v.Key() != key || strings.Contains(v.Subject, "\x00") {
		return errors.New("the key and the value do not name the same valid subject and version")
	}
	if known := first(s.withID(context, v.ID)); known != nil {
		if known.Text != v.Text {
			s.clashes.Set(at, v)
			return fmt.Errorf("version %d of subject %q is not served, because its id %d has another text in subject %q. If both spell one schema, import the version again",
				v.Version, v.Subject, v.ID, known.Subject)
		}
		v.Text = known.Text // One copy serves all subjects.
	}
	s.remove(old)
	s.add(v)
	return nil
}

func applySettings(all *sortedmap.Map[schemalog.Settings], subject string, value []byte) error {
	if value == nil {
		all.Delete(subject)
		return nil
	}
	var settings schemalog.Settings
	if err := json.Unmarshal(value, &settings); err != nil {
		return err
	}
	all.Set(subject, settings)
	return nil
}

func (s *State) applyDeleteSubject(subject string, value []byte) error {
	if value == nil {
		return nil
	}
	var upTo schemalog.DeleteSubject
	if err := json.Unmarshal(value, &upTo); err != nil {
		return err
	}
	for _, v := range s.versionsOf(subject, false) {
		if v.Version <= upTo.Version {
			s.add(softDeleted(v))
		}
	}
	return nil
}

func softDeleted(v *Version) *Version {
	deleted := *v
	deleted.Deleted = true
	return &deleted
}

func (s *State) add(v *Version) {
	s.eachEntry(v, func(m *index, key string) { m.Set(key, v) })
}

func (s *State) remove(v *Version) {
	if v != nil {
		s.eachEntry(v, func(m *index, key string) { m.Delete(key) })
	}
}

// eachEntry visits a version's places in the indexes. The four usual keys share one string.
func (s *State) eachEntry(v *Version, visit func(m *index, key string)) {
	digest, id := v.Digest(), indexKey(contextOf(v.Subject), v.ID)
	words := wordSum(v.Text)
	wordsKey := words + string(digest[:]) + id + indexKey(v.Subject, v.Version)
	guidKey := wordsKey[len(words):]
	idKey := guidKey[len(digest):]
	versionKey := idKey[len(id):]
	visit(&s.byWords, wordsKey)
	visit(&s.byGUID, guidKey)
	visit(&s.byID, idKey)
	visit(&s.versions, versionKey)
	if v.StoredGUID != (schemalog.GUID{}) && v.StoredGUID != digest {
		visit(&s.byGUID, string(v.StoredGUID[:])+idKey)
	}
	for _, r := range v.References {
		visit(&s.byReference, indexKey(Sibling(v.Subject, r.Subject), r.Version)+versionKey)
	}
}

// reserveID keeps the ids up to id from being assigned, and reports whether any of them was still free.
func (s *State) reserveID(context string, id int32) bool {
	highest, _ := s.highestID.Get(context)
	if id > highest {
		s.highestID.Set(context, id)
	}
	return id > highest
}

// ReserveIDsOf keeps the ids that an earlier State knew from being assigned. It reports whether any was still
// free, which means that the log has lost records.
func (s *State) ReserveIDsOf(earlier *State) (lost bool) {
	earlier.highestID.Scan(func(context string, id int32) bool {
		if s.reserveID(context, id) {
			lost = true
		}
		return true
	})
	return lost
}
