package wire

import (
	"math"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxStringBytes is the protocol's limit for a string. The flexible versions have room for a greater length,
// which kmsg decodes. But kmsg's AppendTo returns nil for a message with such a string.
const maxStringBytes = math.MaxInt16

// hasTooLongString reports whether a request that was decoded from size bytes cannot be encoded again, as it
// must be to be audited or forwarded. Apache Kafka refuses to decode such a request.
func hasTooLongString(req kmsg.Request, size int) bool {
	if req.Key() == int16(kmsg.ListOffsets) { // It is only answered, and must not make garbage.
		return false
	}
	return size > maxStringBytes && req.IsFlexible() && req.AppendTo(make([]byte, 0, size)) == nil
}

// AppendResponse appends the body of resp. It cuts a string that is too long for the protocol, such as an
// error message that quotes a long value.
func AppendResponse(dst []byte, resp kmsg.Response) []byte {
	if b := resp.AppendTo(dst); b != nil {
		return b
	}
	shortened := reflect.New(reflect.TypeOf(resp)).Elem()
	shortened.Set(reflect.ValueOf(resp))
	cutStrings(shortened)
	return shortened.Interface().(kmsg.Response).AppendTo(dst)
}

// cutStrings cuts each string that v holds or refers to. It first copies what v refers to, because a response
// may share that with the server's state.
func cutStrings(v reflect.Value) {
	switch kind := v.Kind(); {
	case !v.CanSet() || v.IsZero():
	case kind == reflect.String && v.Len() > maxStringBytes:
		v.SetString(strings.ToValidUTF8(v.String()[:maxStringBytes], ""))
	case kind == reflect.Pointer:
		target := reflect.New(v.Type().Elem())
		target.Elem().Set(v.Elem())
		v.Set(target)
		cutStrings(target.Elem())
	case kind == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8:
		v.Set(reflect.AppendSlice(reflect.MakeSlice(v.Type(), 0, v.Len()), v))
		for i := range v.Len() {
			cutStrings(v.Index(i))
		}
	case kind == reflect.Struct:
		for _, field := range v.Fields() {
			cutStrings(field)
		}
	}
}
