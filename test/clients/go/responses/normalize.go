package main

import (
	"encoding/binary"
	"fmt"
	"net"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// rememberFields stores the last value of every field of a reply.
func (s *server) rememberFields(reply kmsg.Response) {
	s.rememberField("", reflect.ValueOf(reply).Elem())
}

func (s *server) rememberField(name string, v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			s.rememberField(name, v.Elem())
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() && f.Name != "UnknownTags" {
				s.rememberField(f.Name, v.Field(i))
			}
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() != reflect.Uint8 {
			for i := range v.Len() {
				s.rememberField(name, v.Index(i))
			}
			return
		}
		s.seen[name] = v.Interface()
	default:
		s.seen[name] = v.Interface()
	}
}

// field is a named part of a normalized reply.
type field struct {
	Name  string
	Value any
}

// volatileFields depend on a machine's speed, space or history, or hold a server's own texts.
var volatileFields = map[string]bool{
	"ThrottleMillis": true, "TotalBytes": true, "UsableBytes": true, "UnknownTags": true, "Version": true,
	"FinalizedFeaturesEpoch": true, "Port": true, "Documentation": true,
}

// assignedIDs are numbers that a server chooses. It only matters whether they are set.
var assignedIDs = map[string]bool{"SessionID": true, "ProducerID": true}

var (
	ids     = regexp.MustCompile(`\b[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}\b|\b[\w-]{22}\b`)
	times   = regexp.MustCompile(`-?\b\d{13,}\b`)
	ports   = regexp.MustCompile(`127\.0\.0\.1:\d+`)
	folders = regexp.MustCompile(`/[^ ,=]*/kalda-test-\d+/[a-z]+`)
)

// normalize returns a server's reply without what must differ, as strings, lists and fields.
func (p *pair) normalize(s *server) any {
	if s.reply == nil {
		return s.end
	}
	_, port, _ := net.SplitHostPort(s.addr)
	return p.part(reflect.ValueOf(s.reply).Elem(), port)
}

func (p *pair) part(v reflect.Value, port string) any {
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			return "null"
		}
		return p.part(v.Elem(), port)
	case reflect.Struct:
		var out []field
		for i := range v.NumField() {
			name := v.Type().Field(i).Name
			if assignedIDs[name] && v.Field(i).Int() > 0 {
				out = append(out, field{name, "<number>"})
			} else if !volatileFields[name] {
				out = append(out, field{name, p.part(v.Field(i), port)})
			}
		}
		return out
	case reflect.Array:
		if v.IsZero() {
			return "no id"
		}
		return "<id>"
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			if v.IsNil() {
				return "null"
			}
			return fmt.Sprintf("%q", withoutTimestamps(v.Bytes()))
		}
		out := []any{}
		for i := range v.Len() {
			out = append(out, p.part(v.Index(i), port))
		}
		slices.SortStableFunc(out, func(a, b any) int { return strings.Compare(text(a), text(b)) })
		if v.IsNil() {
			return "null"
		}
		return out
	case reflect.Int64:
		if n := v.Int(); n >= p.began.UnixMilli()-60_000 && n <= time.Now().UnixMilli()+60_000 {
			return "<now>"
		}
	}
	out := fmt.Sprint(v.Interface())
	if v.Kind() == reflect.String {
		out = times.ReplaceAllString(ports.ReplaceAllString(out, "<address>"), "<time>")
		out = fmt.Sprintf("%q", folders.ReplaceAllString(ids.ReplaceAllString(out, "<id>"), "<dir>"))
	}
	return strings.ReplaceAll(out, port, "<port>")
}

// withoutTimestamps returns records without the timestamps that the server set, and without their checksums.
func withoutTimestamps(records []byte) []byte {
	out := slices.Clone(records)
	for b := out; len(b) > 61 && b[16] == 2; {
		size := int(binary.BigEndian.Uint32(b[8:])) + 12
		if b[22]&(8|32) != 0 { // LogAppendTime, or a control batch
			clear(b[17:21])
			clear(b[27:43])
		}
		if size < 61 || size > len(b) {
			break
		}
		b = b[size:]
	}
	return out
}

// diff reports each field that differs.
func diff(path string, a, b any, tell func(string)) {
	switch x := a.(type) {
	case []field:
		if y, ok := b.([]field); ok {
			for i := range x {
				diff(path+"."+x[i].Name, x[i].Value, y[i].Value, tell)
			}
			return
		}
	case []any:
		if y, ok := b.([]any); ok {
			x, y := without(x, y), without(y, x)
			if len(x) != len(y) {
				tell(fmt.Sprintf("%s: %s | %s", path, short(text(x)), short(text(y))))
				return
			}
			for i := range x {
				diff(path, x[i], y[i], tell)
			}
			return
		}
	}
	if x, y := text(a), text(b); x != y {
		same := 0
		for same < min(len(x), len(y)) && x[same] == y[same] {
			same++
		}
		if same > 200 { // Of a long value, show only the part around the first difference.
			x, y = "..."+x[same-60:], "..."+y[same-60:]
		}
		tell(fmt.Sprintf("%s: %s | %s", path, short(x), short(y)))
	}
}

// without returns the elements of a that are not in b.
func without(a, b []any) []any {
	left := map[string]int{}
	for _, x := range b {
		left[text(x)]++
	}
	return slices.DeleteFunc(slices.Clone(a), func(x any) bool {
		left[text(x)]--
		return left[text(x)] >= 0
	})
}

func text(v any) string {
	switch v := v.(type) {
	case string:
		return v
	case []field:
		var parts []string
		for _, f := range v {
			parts = append(parts, f.Name+": "+text(f.Value))
		}
		return "{" + strings.Join(parts, ", ") + "}"
	case []any:
		var parts []string
		for _, x := range v {
			parts = append(parts, text(x))
		}
		return "[" + strings.Join(parts, ", ") + "]"
	}
	return fmt.Sprint(v)
}
