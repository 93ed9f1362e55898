package protobuf

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/kalda/kalda/internal/registry/jsontree"
	"github.com/kalda/kalda/internal/registry/schema"
)

// form is how a message looks in JSON. Google's well-known types have forms of their own. A value that its
// form cannot express, such as an Any of an unknown type, falls back to objectForm, so its record stays
// readable.
type form uint8

const (
	objectForm    form = iota
	onlyFieldForm      // the wrappers, Struct and ListValue
	valueForm
	anyForm
	timestampForm
	durationForm
	fieldMaskForm
)

// The valid seconds of a Timestamp (the years 1 to 9999) and a Duration (10,000 years).
const (
	minTimestamp, maxTimestamp = -62_135_596_800, 253_402_300_799
	maxDuration                = 315_576_000_000
)

func formOf(m protoreflect.MessageDescriptor) form {
	switch m.ParentFile().Path() {
	case "google/protobuf/wrappers.proto", "google/protobuf/struct.proto":
		if m.Name() == "Value" {
			return valueForm
		}
		if !m.IsMapEntry() {
			return onlyFieldForm
		}
	case "google/protobuf/any.proto":
		return anyForm
	case "google/protobuf/timestamp.proto":
		return timestampForm
	case "google/protobuf/duration.proto":
		return durationForm
	case "google/protobuf/field_mask.proto":
		return fieldMaskForm
	}
	return objectForm
}

// canHoldNull reports whether JSON's null is a value of the field, and not its absence.
func (f *field) canHoldNull() bool {
	isValue := f.message != nil && f.message.form == valueForm
	isNullValue := f.enum != nil && f.enum.isNull
	return !f.isRepeated && (isValue || isNullValue)
}

func (t typeTable) byURL(url string) *message {
	return t[protoreflect.FullName(url[strings.LastIndexByte(url, '/')+1:])]
}

func (d *decoder) wellKnown(m *message, items []item) *schema.Mismatch {
	var text []byte // the output with a string appended, but for its closing quote
	var ok bool
	switch m.form {
	case onlyFieldForm:
		return d.field(m.fields[0], items)
	case valueForm:
		if len(items) == 0 {
			return d.field(m.byName["null_value"], nil)
		}
		return d.field(m.fields[items[0].field], items)
	case anyForm:
		url, value := pair(m, items)
		if inner := d.types.byURL(string(url.data)); inner != nil {
			return d.typed(url.data, inner, value.data)
		}
	case timestampForm:
		seconds, nanos := pair(m, items)
		text, ok = appendTimestamp(append(d.out, '"'), int64(seconds.number), int32(nanos.number))
	case durationForm:
		seconds, nanos := pair(m, items)
		text, ok = appendDuration(append(d.out, '"'), int64(seconds.number), int32(nanos.number))
	case fieldMaskForm:
		text, ok = appendFieldMask(append(d.out, '"'), items)
	}
	if !ok {
		return d.object(m, items)
	}
	d.out = append(text, '"')
	return nil
}

// typed writes the content of an Any: "@type" and the message's members, or "value" if it has another form.
func (d *decoder) typed(url []byte, m *message, data []byte) *schema.Mismatch {
	d.out = jsontree.AppendString(append(d.out, `{"@type":`...), url)
	if m.form != objectForm {
		d.out = append(d.out, `,"value":`...)
	}
	start := len(d.out)
	if err := d.message(m, data); err != nil {
		return err
	}
	if m.form == objectForm { // Remove the message's own braces.
		d.out[start] = ','
		d.out = d.out[:len(d.out)-1]
	}
	d.close('}')
	return nil
}

func appendTimestamp(dst []byte, seconds int64, nanos int32) ([]byte, bool) {
	if seconds < minTimestamp || seconds > maxTimestamp || nanos < 0 || nanos >= 1e9 {
		return nil, false
	}
	dst = time.Unix(seconds, 0).UTC().AppendFormat(dst, time.RFC3339)
	return append(appendFraction(dst[:len(dst)-1], nanos), 'Z'), true
}

func appendDuration(dst []byte, seconds int64, nanos int32) ([]byte, bool) {
	if seconds < 0 || nanos < 0 {
		dst, seconds, nanos = append(dst, '-'), -seconds, -nanos
	}
	if seconds < 0 || seconds > maxDuration || nanos < 0 || nanos >= 1e9 {
		return nil, false
	}
	return append(appendFraction(strconv.AppendInt(dst, seconds, 10), nanos), 's'), true
}

// appendFraction appends nothing, or a point and 3, 6 or 9 digits.
func appendFraction(dst []byte, nanos int32) []byte {
	if nanos == 0 {
		return dst
	}
	point := len(dst)
	dst = strconv.AppendInt(dst, 1e9+int64(nanos), 10)
	dst[point] = '.'
	for bytes.HasSuffix(dst, []byte("000")) {
		dst = dst[:len(dst)-3]
	}
	return dst
}

func appendFieldMask(dst []byte, paths []item) ([]byte, bool) {
	for i, it := range paths {
		path := string(it.data)
		if !protoreflect.FullName(path).IsValid() || snakeCase(camelCase(path)) != path {
			return nil, false
		}
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(dst, camelCase(path)...)
	}
	return dst, true
}

func snakeCase(name string) string {
	var out strings.Builder
	for _, r := range name {
		if unicode.IsUpper(r) {
			out.WriteByte('_')
		}
		out.WriteRune(unicode.ToLower(r))
	}
	return out.String()
}

// valueFields names the field of google.protobuf.Value for each kind of JSON.
var valueFields = [...]string{
	jsontree.Null: "null_value", jsontree.Boolean: "bool_value", jsontree.Number: "number_value",
	jsontree.String: "string_value", jsontree.Array: "list_value", jsontree.Object: "struct_value",
}

func (e *encoder) wellKnown(m *message, v *jsontree.Value) *schema.Mismatch {
	switch {
	case m.form == onlyFieldForm:
		return e.field(m.fields[0], v)
	case m.form == valueForm:
		return e.field(m.byName[valueFields[v.Kind]], v)
	case m.form == anyForm && v.Get("@type") != nil:
		return e.typed(m, v)
	case m.form == anyForm || v.Kind == jsontree.Object:
		return e.object(m, v)
	case m.form == timestampForm:
		t, err := time.Parse(time.RFC3339Nano, v.Text)
		if err != nil || t.Unix() < minTimestamp || t.Unix() > maxTimestamp || isFinerThanNanos(v.Text) {
			return expected(`a time such as "2030-01-31T12:00:00Z"`, v)
		}
		e.secondsAndNanos(t.Unix(), int64(t.Nanosecond()))
	case m.form == durationForm:
		seconds, nanos, ok := parseDuration(v.Text)
		if !ok {
			return expected(`a duration such as "1.5s"`, v)
		}
		e.secondsAndNanos(seconds, nanos)
	case v.Kind != jsontree.String:
		return expected("paths in one string", v)
	case v.Text != "":
		for path := range strings.SplitSeq(v.Text, ",") {
			e.begin(m.fields[0])
			e.out = protowire.AppendString(e.out, snakeCase(path))
		}
	}
	return nil
}

// typed writes an Any.
func (e *encoder) typed(m *message, v *jsontree.Value) *schema.Mismatch {
	url := v.Get("@type")
	inner := e.types.byURL(url.Text)
	if inner == nil {
		return schema.Mismatchf("neither the schema nor its imports have the type %.200q", url.Text)
	}
	members := slices.DeleteFunc(slices.Clone(v.Children), func(c *jsontree.Value) bool { return c == url })
	content := &jsontree.Value{Kind: jsontree.Object, Children: members}
	if inner.form != objectForm {
		if content = v.Get("value"); content == nil || len(members) > 1 {
			return schema.Mismatchf(`expected the members "@type" and "value"`)
		}
	}
	if err := e.field(m.fields[0], url); err != nil {
		return err
	}
	return e.field(&field{
		number: m.fields[1].number, kind: protoreflect.MessageKind, wireType: protowire.BytesType, message: inner,
	}, content)
}

func (e *encoder) secondsAndNanos(seconds, nanos int64) {
	for i, value := range []int64{seconds, nanos} {
		if value != 0 {
			e.out = protowire.AppendTag(e.out, protowire.Number(i+1), protowire.VarintType)
			e.out = protowire.AppendVarint(e.out, uint64(value))
		}
	}
}

// isFinerThanNanos reports whether a time has digits that time.Parse drops.
func isFinerThanNanos(text string) bool {
	_, rest, _ := strings.Cut(strings.ReplaceAll(text, ",", "."), ".")
	zone := strings.TrimLeft(rest, "0123456789")
	return len(strings.TrimRight(strings.TrimSuffix(rest, zone), "0")) > 9
}

func parseDuration(text string) (seconds, nanos int64, ok bool) {
	text, hasUnit := strings.CutSuffix(text, "s")
	text, isNegative := strings.CutPrefix(text, "-")
	whole, fraction, _ := strings.Cut(text, ".")
	s, err1 := strconv.ParseUint(whole, 10, 64)
	n, err2 := strconv.ParseUint(fmt.Sprintf("%.9s", fraction+"000000000"), 10, 64)
	ok = hasUnit && err1 == nil && err2 == nil && s <= maxDuration && len(fraction) <= 9
	if isNegative {
		return -int64(s), -int64(n), ok
	}
	return int64(s), int64(n), ok
}
