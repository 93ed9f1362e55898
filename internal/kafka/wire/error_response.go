package wire

import (
	"bytes"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
)

// errorResponse fails a request of any API without its handler. If the response has an error code for the
// whole request at this version, only that is set. Otherwise each topic, partition or group of the request
// gets the code. It uses reflection, because kmsg names these fields alike in all APIs and speed is no issue.
func errorResponse(req kmsg.Request, code kerr.Code) kmsg.Response {
	resp := req.ResponseKind()
	out, success := reflect.ValueOf(resp).Elem(), resp.AppendTo(nil)
	if setErrorCode(out, code); bytes.Equal(resp.AppendTo(nil), success) {
		failItems(out, requestItems(req), code)
	}
	return resp
}

// requestItems returns the request, or its items in the shape of its response where that differs.
func requestItems(req kmsg.Request) reflect.Value {
	switch q := req.(type) {
	case *kmsg.AlterUserSCRAMCredentialsRequest:
		var users []string
		for _, deletion := range q.Deletions {
			users = append(users, deletion.Name)
		}
		for i := range q.Upsertions {
			users = append(users, q.Upsertions[i].Name)
		}
		slices.Sort(users)
		return reflect.ValueOf(struct{ Results []string }{slices.Compact(users)})
	case *kmsg.AlterReplicaLogDirsRequest:
		var all kmsg.AlterReplicaLogDirsRequestDir
		for _, dir := range q.Dirs {
			all.Topics = append(all.Topics, dir.Topics...)
		}
		return reflect.ValueOf(all)
	}
	return reflect.ValueOf(req).Elem()
}

func setErrorCode(out reflect.Value, code kerr.Code) bool {
	field := out.FieldByName("ErrorCode")
	if field.IsValid() {
		field.SetInt(int64(code))
	}
	return field.IsValid()
}

// failItems fills the lists of a response struct from those of the request struct in.
func failItems(out, in reflect.Value, code kerr.Code) {
	for field, list := range out.Fields() {
		if list.Kind() != reflect.Slice || field.Type.Elem().Kind() != reflect.Struct {
			continue
		}
		for _, asked := range itemsFor(in, field.Name) {
			item := reflect.New(field.Type.Elem())
			item.Interface().(interface{ Default() }).Default()
			copyIdentity(item.Elem(), asked)
			if !setErrorCode(item.Elem(), code) || field.Name == "Entries" { // A list names a quota entry.
				failItems(item.Elem(), asked, code)
			}
			list.Set(reflect.Append(list, item.Elem()))
		}
	}
}

// requestLists names the request's lists for those lists of a response that are called otherwise.
var requestLists = map[string][]string{
	"Topics": {"TopicNames"}, "Groups": {"GroupIDs"}, "Coordinators": {"CoordinatorKeys"},
	"Results": {"Creations", "Filters"}, "TransactionStates": {"TransactionalIDs"},
}

func itemsFor(in reflect.Value, responseList string) (items []reflect.Value) {
	if in.Kind() != reflect.Struct {
		return nil
	}
	for field, list := range in.Fields() {
		if field.Name == responseList || slices.Contains(requestLists[responseList], field.Name) {
			for _, item := range list.Seq2() {
				items = append(items, item)
			}
		}
	}
	return items
}

// identityFields say which item of a request an item of its response answers.
var identityFields = []string{
	"Topic", "TopicID", "Partition", "Group", "GroupID", "Key", "TransactionalID", "ProducerID",
	"ResourceType", "ResourceName", "Type", "Name", "User",
}

// copyIdentity names a response's item after in, which is a struct, or just a name or a number.
func copyIdentity(out, in reflect.Value) {
	for _, name := range identityFields {
		to, from := out.FieldByName(name), in
		if in.Kind() == reflect.Struct {
			from = in.FieldByName(name)
		}
		switch {
		case !to.IsValid() || !from.IsValid():
		case to.Type() == from.Type():
			to.Set(from)
		case to.Type() == reflect.PointerTo(from.Type()):
			to.Set(from.Addr())
		}
	}
}
