package layout

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/format/record"
)

// MetadataName returns the name of Apache Kafka's schema for a metadata record, such as TopicRecord.
func MetadataName(m record.Metadata) string {
	return schemaSpelling.Replace(reflect.TypeOf(m).Elem().Name()) + "Record"
}

// schemaSpelling turns the Go name of a type or field into the name in Apache Kafka's schemas.
var schemaSpelling = strings.NewReplacer("ID", "Id", "ELR", "Elr",
	"RemoveUserScram", "RemoveUserScramCredential")

// MetadataJSON decodes body, the bytes after a metadata record's frame, into m, which must come straight from
// record.NewMetadata. It returns the record's JSON and the bytes that follow the record.
//
// The fields of m are printed in the order of their declaration, under the Go name in schemaSpelling with a
// lower-case first letter. A struct tag `dump:"name,option"` can give another name, and one of these options:
//
//   - "N+": the field exists from version N on.
//   - "tagged": a tagged field, which is omitted if it still has its value from record.NewMetadata.
//   - "taggedEmpty": a tagged array whose default is empty, not null. It is omitted if it is empty.
func MetadataJSON(m record.Metadata, version int16, body []byte) (json string, rest []byte, err error) {
	v, defaults := reflect.ValueOf(m).Elem(), map[string]string{}
	for field, value := range v.Fields() {
		tag := field.Tag.Get("dump")
		if strings.HasSuffix(tag, ",taggedEmpty") {
			value.Set(reflect.MakeSlice(field.Type, 0, 0))
		}
		if strings.Contains(tag, ",tagged") {
			defaults[field.Name] = valueJSON(value, version)
		}
	}
	if rest, err = record.DecodeLeniently(m, version, body); err != nil {
		return "", nil, ErrShort
	}
	return structJSON(v, version, defaults), rest, nil
}

// structJSON prints a struct of package record. It omits the unknown tagged fields, which are kept in Tags,
// and the fields whose JSON equals their entry in defaults.
func structJSON(v reflect.Value, version int16, defaults map[string]string) string {
	var members []string
	for field, value := range v.Fields() {
		name, option, _ := strings.Cut(field.Tag.Get("dump"), ",")
		if since, _ := strconv.Atoi(strings.TrimSuffix(option, "+")); field.Name == "Tags" || int(version) < since {
			continue
		}
		if json := valueJSON(value, version); json != defaults[field.Name] {
			name = cmp.Or(name, strings.ToLower(field.Name[:1])+schemaSpelling.Replace(field.Name[1:]))
			members = append(members, Quote(name)+":"+json)
		}
	}
	return "{" + strings.Join(members, ",") + "}"
}

func valueJSON(v reflect.Value, version int16) string {
	kind := v.Kind()
	if (kind == reflect.Pointer || kind == reflect.Slice) && v.IsNil() || v.String() == record.NullString {
		return "null"
	}
	switch x := reflect.Indirect(v).Interface().(type) {
	case string, record.UUID:
		return Quote(fmt.Sprint(x))
	case []byte:
		return Quote(base64.StdEncoding.EncodeToString(x))
	case float64:
		return Float(x, 64)
	}
	switch kind {
	case reflect.Struct:
		return structJSON(v, version, nil)
	case reflect.Slice:
		elements := make([]string, v.Len())
		for i := range elements {
			elements[i] = valueJSON(v.Index(i), version)
		}
		return "[" + strings.Join(elements, ",") + "]"
	}
	return fmt.Sprint(v) // a boolean or an integer
}
