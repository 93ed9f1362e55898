package requests

import (
	"bytes"
	"encoding/base64"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
)

// CountResponse counts every error code in a response, at any depth. It returns one Refusal for each distinct
// code that deserves a line in the log.
//
// It uses reflection, because kmsg gives these fields the same names in all APIs. So a new API or a new
// refusal is counted without any work by its handler.
func (m *Metrics) CountResponse(resp kmsg.Response) []Refusal {
	if n, ok := countIfAllSucceeded(resp); ok {
		m.Code(kerr.None).Add(int64(n))
		return nil
	}
	w := walk{metrics: m, api: kmsg.Key(resp.Key())}
	for _, path := range codePathsOf(resp) {
		w.visit(reflect.ValueOf(resp).Elem(), path)
	}
	m.Code(kerr.None).Add(w.successes)
	return w.refusals
}

// countIfAllSucceeded counts the codes of a frequent response that has one for each partition, without
// reflection. It returns false for other responses, and if any code is an error.
func countIfAllSucceeded(resp kmsg.Response) (n int, ok bool) {
	var codes int16 // the bits of all codes
	switch resp := resp.(type) {
	case *kmsg.ListOffsetsResponse:
		for i := range resp.Topics {
			partitions := resp.Topics[i].Partitions
			for j := range partitions {
				codes |= partitions[j].ErrorCode
			}
			n += len(partitions)
		}
	case *kmsg.OffsetCommitResponse:
		for i := range resp.Topics {
			partitions := resp.Topics[i].Partitions
			for j := range partitions {
				codes |= partitions[j].ErrorCode
			}
			n += len(partitions)
		}
	default:
		return 0, false
	}
	return n, codes == 0
}

// codePath leads from a response to a field with an error code. Each element is the index of a field in its
// struct, and all fields but the last are lists of structs.
type codePath []int

type walk struct {
	metrics   *Metrics
	api       kmsg.Key
	successes int64
	refusals  []Refusal
}

func (w *walk) visit(item reflect.Value, path codePath) {
	field, known := item.Field(path[0]), len(w.refusals)
	switch {
	case len(path) > 1:
		for i := range field.Len() {
			w.visit(field.Index(i), path[1:])
		}
	case field.Int() == 0:
		w.successes++
	default:
		code := kerr.Code(field.Int())
		w.metrics.Code(code).Inc()
		repeated := slices.ContainsFunc(w.refusals, func(r Refusal) bool { return r.Code == code })
		if !repeated && !IsOrdinary(w.api, code) {
			w.refusals = append(w.refusals, Refusal{Code: code, Message: text(item.FieldByName("ErrorMessage"))})
		}
	}
	for i := known; i < len(w.refusals); i++ {
		r := &w.refusals[i]
		if name := nameOf(item); name != "" && r.Resource != "" {
			r.Resource = name + "-" + r.Resource
		} else {
			r.Resource += name
		}
	}
}

// nameOf returns what an item of a response is about, or "".
func nameOf(item reflect.Value) string {
	for _, field := range []string{
		"Topic", "TopicID", "Partition", "Group", "GroupID", "TransactionalID", "ResourceName", "Key", "User",
	} {
		if name := text(item.FieldByName(field)); name != "" {
			return name
		}
	}
	return ""
}

// text renders a name, a number or a topic id. It returns "" for a field that is null or does not exist.
func text(field reflect.Value) string {
	switch field = reflect.Indirect(field); {
	case field.Kind() == reflect.String:
		return field.String()
	case field.CanInt():
		return strconv.FormatInt(field.Int(), 10)
	case field.Kind() == reflect.Array && !field.IsZero():
		return base64.RawURLEncoding.EncodeToString(field.Bytes())
	}
	return ""
}

// codePaths caches codePathsOf, with one entry for each version of an API that the node serves.
var codePaths sync.Map

// codePathsOf returns the error codes that a response has in its version. A handler may also fill the fields
// of other versions, which must not be counted.
func codePathsOf(resp kmsg.Response) []codePath {
	key := [2]int16{resp.Key(), resp.GetVersion()}
	if cached, ok := codePaths.Load(key); ok {
		return cached.([]codePath)
	}
	kind := reflect.TypeOf(resp).Elem()
	paths := slices.DeleteFunc(findCodePaths(kind), func(path codePath) bool {
		return !isEncoded(kind, resp.GetVersion(), path)
	})
	codePaths.Store(key, paths)
	return paths
}

func findCodePaths(kind reflect.Type) (paths []codePath) {
	for field := range kind.Fields() {
		switch {
		case strings.HasSuffix(field.Name, "ErrorCode"):
			paths = append(paths, field.Index)
		case field.Type.Kind() == reflect.Slice && field.Type.Elem().Kind() == reflect.Struct:
			for _, inner := range findCodePaths(field.Type.Elem()) {
				paths = append(paths, append(codePath{field.Index[0]}, inner...))
			}
		}
	}
	return paths
}

// isEncoded reports whether setting the code at path changes the bytes of a response of the given version.
func isEncoded(kind reflect.Type, version int16, path codePath) bool {
	probe := reflect.New(kind)
	field := probe.Elem().Field(path[0])
	for _, index := range path[1:] {
		field.Set(reflect.MakeSlice(field.Type(), 1, 1))
		field = field.Index(0).Field(index)
	}
	resp := probe.Interface().(kmsg.Response)
	resp.SetVersion(version)
	withoutCode := resp.AppendTo(nil)
	field.SetInt(1)
	return !bytes.Equal(resp.AppendTo(nil), withoutCode)
}
