package main

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// began is the timestamp of all records. Old records would be deleted by retention.
var began = time.Now().UnixMilli()

// request builds a request for one server, and describes its mutation. It returns nil if the mutation has no
// effect in this version.
func (s *server) request(q question, n int) (r kmsg.Request, what string, err error) {
	build := func() (reflect.Value, error) {
		r = kmsg.RequestForKey(q.key)
		r.SetVersion(q.version)
		v := reflect.ValueOf(r).Elem()
		return v, s.fill(v, q.fields, n)
	}
	v, err := build()
	if err != nil || q.odd < 0 {
		return r, "", err
	}
	plain := string(r.AppendTo(nil))
	if v, err = build(); err != nil {
		return nil, "", err
	}
	var all mutations
	all.collect(v, "")
	if q.odd >= len(all) {
		return nil, "", errNoMore
	}
	all[q.odd].set()
	if string(r.AppendTo(nil)) == plain {
		return nil, "", nil
	}
	return r, all[q.odd].what, nil
}

// fill sets a value from JSON. Missing fields keep their defaults.
func (s *server) fill(v reflect.Value, from any, n int) error {
	if text, ok := from.(string); ok && strings.HasPrefix(text, "$") && text != "$n" {
		seen, ok := s.seen[text[1:]]
		if !ok {
			return fmt.Errorf("%s: no answer had a %s", s.addr, text[1:])
		}
		if v.Kind() == reflect.Pointer {
			v.Set(reflect.New(v.Type().Elem()))
			v = v.Elem()
		}
		v.Set(reflect.ValueOf(seen).Convert(v.Type()))
		return nil
	}
	switch from := from.(type) {
	case nil:
		v.SetZero()
		return nil
	case map[string]any:
		if v.Kind() == reflect.Slice {
			raw, err := s.batch(from, n)
			v.SetBytes(raw)
			return err
		}
		return s.fields(v, from, n)
	case []any:
		v.Set(reflect.MakeSlice(v.Type(), len(from), len(from)))
		for i, x := range from {
			if err := s.fill(v.Index(i), x, n); err != nil {
				return err
			}
		}
		return nil
	}
	if v.Kind() == reflect.Pointer {
		v.Set(reflect.New(v.Type().Elem()))
		v = v.Elem()
	}
	return scalar(v, from, n)
}

func (s *server) fields(v reflect.Value, from map[string]any, n int) error {
	if v.Kind() == reflect.Pointer {
		v.Set(reflect.New(v.Type().Elem()))
		v = v.Elem()
	}
	if d, ok := v.Addr().Interface().(interface{ Default() }); ok {
		d.Default()
	}
	for name, x := range from {
		f := v.FieldByName(name)
		if !f.IsValid() {
			return fmt.Errorf("%v has no field %s", v.Type(), name)
		}
		if err := s.fill(f, x, n); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

func scalar(v reflect.Value, from any, n int) error {
	switch from := from.(type) {
	case bool:
		v.SetBool(from)
	case json.Number:
		if v.Kind() == reflect.Float64 {
			x, err := from.Float64()
			v.SetFloat(x)
			return err
		}
		x, err := from.Int64()
		if err != nil {
			return err
		}
		v.SetInt(x)
	case string:
		from = strings.ReplaceAll(from, "$n", strconv.Itoa(n))
		switch v.Kind() {
		case reflect.String:
			v.SetString(from)
		case reflect.Slice:
			v.SetBytes([]byte(from))
		case reflect.Array:
			reflect.Copy(v, reflect.ValueOf([]byte(from)))
		default:
			return fmt.Errorf("%q for a %v", from, v.Type())
		}
	}
	return nil
}

// batch builds a record batch. Values lists the records. Any other key names a field of kmsg.RecordBatch, and
// overrides its correct value.
func (s *server) batch(from map[string]any, n int) ([]byte, error) {
	var b kmsg.RecordBatch
	values, _ := from["Values"].([]any)
	for i, x := range values {
		r := kmsg.Record{OffsetDelta: int32(i)}
		if text, ok := x.(string); ok {
			r.Value = []byte(text)
		} else if err := s.fill(reflect.ValueOf(&r).Elem(), x, n); err != nil {
			return nil, err
		}
		body := r.AppendTo(nil)[1:] // without the length, which is zero yet: one byte
		if r.Length == 0 {
			r.Length = int32(len(body))
		}
		b.Records = r.AppendTo(b.Records)
	}
	b.PartitionLeaderEpoch, b.Magic, b.LastOffsetDelta, b.NumRecords = -1, 2, int32(len(values)-1), int32(len(values))
	b.FirstTimestamp, b.MaxTimestamp, b.ProducerID, b.ProducerEpoch, b.FirstSequence = began, began, -1, -1, -1
	b.Length = int32(len(b.AppendTo(nil)) - 12)
	for name, x := range from {
		if name == "Values" {
			continue
		}
		if err := s.fill(reflect.ValueOf(&b).Elem().FieldByName(name), x, n); err != nil {
			return nil, err
		}
	}
	raw := b.AppendTo(nil)
	if b.CRC == 0 {
		binary.BigEndian.PutUint32(raw[17:], crc32.Checksum(raw[21:], crc32.MakeTable(crc32.Castagnoli)))
	}
	return raw, nil
}

// mutation gives one field an unusual value.
type mutation struct {
	what string
	set  func()
}

type mutations []mutation

func (o *mutations) add(path string, v reflect.Value, value any) {
	to := reflect.ValueOf(value)
	if value == nil {
		to = reflect.Zero(v.Type())
	}
	text := fmt.Sprintf("%+v", value)
	if len(text) > 60 {
		text = text[:50] + "..."
	}
	*o = append(*o, mutation{path + " = " + text, func() { v.Set(to.Convert(v.Type())) }})
}

var badNames = []string{"", "nosuch", "a b/\u00e9", ".", strings.Repeat("x", 250)}

// collect adds every possible mutation of a value.
func (o *mutations) collect(v reflect.Value, path string) {
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			o.add(path, v, nil)
			o.collect(v.Elem(), path)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			name := v.Type().Field(i).Name
			if name != "Version" && name != "UnknownTags" {
				o.collect(v.Field(i), path+"."+name)
			}
		}
	case reflect.String:
		for _, name := range badNames {
			o.add(path, v, name)
		}
	case reflect.Bool:
		o.add(path, v, !v.Bool())
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		o.number(v, path)
	case reflect.Float64:
		for _, x := range []float64{0, -1, 0.5, math.NaN(), math.Inf(1), 1e300} {
			o.add(path, v, x)
		}
	case reflect.Array:
		o.add(path, v, [16]byte{})
		o.add(path, v, [16]byte{15: 9})
	case reflect.Slice:
		o.list(v, path)
	}
}

func (o *mutations) number(v reflect.Value, path string) {
	most := int64(math.MaxInt64) >> (64 - v.Type().Bits())
	some := []int64{-1, 0, 1, v.Int() + 1, -2, most, -most - 1}
	if strings.HasSuffix(path, "MaxWaitMillis") {
		some = some[:3]
	}
	for i, x := range some {
		if strings.HasSuffix(path, "TimeoutMillis") && x == 1 {
			continue // enough, or not
		}
		if x != v.Int() && (i != 3 || x > 1) {
			o.add(path, v, x)
		}
	}
}

func (o *mutations) list(v reflect.Value, path string) {
	if !v.IsNil() {
		o.add(path, v, nil)
	}
	o.add(path, v, reflect.MakeSlice(v.Type(), 0, 0).Interface())
	if v.Len() == 0 {
		return
	}
	if v.Type().Elem().Kind() == reflect.Uint8 {
		raw := v.Bytes()
		o.add(path, v, raw[:len(raw)-1])
		o.add(path, v, append([]byte{raw[0] + 1}, raw[1:]...))
		o.add(path, v, append(append([]byte(nil), raw[:len(raw)-1]...), raw[len(raw)-1]+1))
		o.add(path, v, append(append([]byte(nil), raw...), raw...))
		return
	}
	o.add(path, v, reflect.AppendSlice(v.Slice3(0, v.Len(), v.Len()), v).Interface())
	(*o)[len(*o)-1].what = path + " twice"
	for i := range v.Len() {
		o.collect(v.Index(i), fmt.Sprintf("%s[%d]", path, i))
	}
}
