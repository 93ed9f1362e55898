// Package errorcodes checks that a Kafka response carries only error codes that Apache Kafka sends for that
// API and version, in the same field. Clients handle a fixed list of codes for each API, so even a code that
// is retriable elsewhere can end an application. The table is permitted.txt.
package errorcodes

import (
	"fmt"
	"reflect"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
)

// HasAPI reports whether the table has a row for an API.
func HasAPI(key int16) bool { return permitted()[key] != nil }

// Check returns an error that names the first code in resp that the table does not permit.
func Check(resp kmsg.Response) error {
	body := reflect.ValueOf(resp).Elem()
	for _, field := range errorFields()[resp.Key()] {
		for _, code := range appendErrors(nil, body, field.indexes) {
			if !permitted().permits(resp.Key(), resp.GetVersion(), field.path, code) {
				return fmt.Errorf("%s v%d has %w in %s", kmsg.NameForKey(resp.Key()), resp.GetVersion(), code, field.path)
			}
		}
	}
	return nil
}

// errorField is a field of a response that holds an error code.
type errorField struct {
	path    string // such as Topics.Partitions.ErrorCode
	indexes []int  // of each part of the path in its struct
}

// errorFields returns the error fields of each API's response.
var errorFields = sync.OnceValue(func() map[int16][]errorField {
	byKey := map[int16][]errorField{}
	for key := range int16(kmsg.MaxKey + 1) {
		if resp := kmsg.ResponseForKey(key); resp != nil {
			byKey[key] = findErrorFields(reflect.TypeOf(resp).Elem())
		}
	}
	return byKey
})

// findErrorFields searches a struct and its arrays of structs. The protocol nests error codes only in those.
func findErrorFields(t reflect.Type) (found []errorField) {
	for field := range t.Fields() {
		switch {
		case strings.HasSuffix(field.Name, "ErrorCode"):
			found = append(found, errorField{field.Name, field.Index})
		case field.Type.Kind() == reflect.Slice && field.Type.Elem().Kind() == reflect.Struct:
			for _, inner := range findErrorFields(field.Type.Elem()) {
				indexes := append([]int{field.Index[0]}, inner.indexes...)
				found = append(found, errorField{field.Name + "." + inner.path, indexes})
			}
		}
	}
	return found
}

// appendErrors appends the codes other than None that a struct holds in the field with the given indexes.
func appendErrors(codes []kerr.Code, v reflect.Value, indexes []int) []kerr.Code {
	field := v.Field(indexes[0])
	if len(indexes) > 1 {
		for i := range field.Len() {
			codes = appendErrors(codes, field.Index(i), indexes[1:])
		}
	} else if !field.IsZero() {
		codes = append(codes, kerr.Code(field.Int()))
	}
	return codes
}
