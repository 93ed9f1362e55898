package main

import (
	"bytes"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
)

// uncompared are the only fields that are left out: the nodes' own addresses, and texts for people.
var uncompared = []string{"Version", "UnknownTags", "Port", "ErrorMessage"}

// Of these clock readings, only the presence is compared.
var clockReadings = []string{"StartTimestamp", "LastTimestamp"}

var fieldNameCache sync.Map

func fieldNames(t reflect.Type) []string {
	if names, ok := fieldNameCache.Load(t); ok {
		return names.([]string)
	}
	var names []string
	for field := range t.Fields() {
		names = append(names, field.Name)
	}
	fieldNameCache.Store(t, names)
	return names
}

// render prints a message without its zero fields. With sorted, it also sorts every list in place: Apache's
// order is often that of a hash table.
func render(v reflect.Value, sorted bool) string {
	switch v.Kind() {
	case reflect.Pointer:
		return render(v.Elem(), sorted)
	case reflect.Struct:
		var fields []string
		for i, name := range fieldNames(v.Type()) {
			if value := renderField(name, v.Field(i), sorted); value != "" {
				fields = append(fields, name+"="+value)
			}
		}
		return "{" + strings.Join(fields, " ") + "}"
	case reflect.Slice:
		return renderList(v, sorted)
	case reflect.Array:
		return string(bytes.TrimRight(v.Bytes(), "\x00"))
	case reflect.String:
		return strconv.Quote(v.String())
	case reflect.Bool:
		return strconv.FormatBool(v.Bool())
	}
	return strconv.FormatInt(v.Int(), 10)
}

func renderField(name string, v reflect.Value, sorted bool) string {
	switch {
	case v.IsZero(), slices.Contains(uncompared, name), sorted && v.Kind() == reflect.Slice && v.Len() == 0:
		return ""
	case name == "ErrorCode":
		return kerr.Code(v.Int()).String()
	case slices.Contains(clockReadings, name) && v.Int() > 0:
		return "set"
	case name == "Records":
		return summarizeBatch(decodeBatches(v.Bytes())[0])
	case name == "MemberAssignment":
		// A coordinator encodes these for the classic members of a consumer group, in its own order.
		var assignment kmsg.ConsumerMemberAssignment
		if assignment.ReadFrom(v.Bytes()) == nil {
			return "v" + strconv.Itoa(int(assignment.Version)) + render(reflect.ValueOf(&assignment), sorted)
		}
	}
	return render(v, sorted)
}

func renderList(v reflect.Value, sorted bool) string {
	if v.Type().Elem().Kind() == reflect.Uint8 {
		return strings.ReplaceAll(strconv.Quote(string(v.Bytes())), `\x00`, "·")
	}
	items := make([]string, v.Len())
	for i := range items {
		items[i] = render(v.Index(i), sorted)
	}
	if sorted && !slices.IsSorted(items) {
		swap := reflect.Swapper(v.Interface())
		for i := range items {
			first := i + slices.Index(items[i:], slices.Min(items[i:]))
			items[i], items[first] = items[first], items[i]
			swap(i, first)
		}
	}
	return "[" + strings.Join(items, " ") + "]"
}

// codesOf returns all error codes of a reply.
func codesOf(resp kmsg.Response) (codes []kerr.Code) {
	visitFields(reflect.ValueOf(resp), func(_ reflect.Value, name string, field any) {
		if name == "ErrorCode" {
			codes = append(codes, kerr.Code(*field.(*int16)))
		}
	})
	return codes
}
