package registry

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/core/subjects"
	"github.com/kalda/kalda/internal/format/schemalog"
	"github.com/kalda/kalda/internal/kafka/audit"
)

// changes reports whether a route's purpose is to change the registry.
func (r route) changes() bool {
	registers := r.method == http.MethodPost && slices.Equal(r.path, []string{"subjects", "SUBJECT", "versions"})
	return registers || r.method == http.MethodPut || r.method == http.MethodDelete
}

// serveAudited logs every request that tries to write to _schemas, and every refused change. Serializers
// register their schemas again at each start, which writes nothing and is not logged.
func (q *request) serveAudited(r route) (any, error) {
	answer, err := r.serve(q)
	if q.triedCommit || err != nil && r.changes() {
		q.Audit.Record(q.auditEntry(r, answer, err))
	}
	return answer, err
}

func (q *request) auditEntry(r route, answer any, err error) audit.Entry {
	client := q.user.Client()
	e := audit.Entry{
		Principal: client.Principal.String(), Host: client.Host.Unmap().String(),
		Client: q.http.UserAgent(), Via: "registry",
		Operation: r.method + " " + q.http.URL.Path, Resource: "Subject:" + q.subject, Result: audit.Done,
	}
	var details []string
	for _, name := range []string{"permanent", "force", "recursive"} {
		if q.flag(name) {
			details = append(details, name)
		}
	}
	switch {
	case err != nil:
		code := subjects.StoreError
		if refusal, ok := errors.AsType[*subjects.Error](err); ok {
			code = refusal.Code
		}
		e.Result, e.Error = audit.Refused, fmt.Sprint(int(code))
		if q.triedCommit && code.Status() >= http.StatusInternalServerError {
			e.Result = audit.Unknown
		}
	case r.method != http.MethodDelete:
		details = append(details, describeStored(answer)...)
	}
	e.Details = strings.Join(details, " ")
	return e
}

// describeStored leaves out schemas, metadata and rules, which may hold secrets.
func describeStored(answer any) (details []string) {
	switch answer := answer.(type) {
	case *schemaAnswer:
		details = append(details, fmt.Sprintf("version=%d id=%d", answer.Version, answer.ID))
	case object:
		details = append(details, fmt.Sprint("mode=", answer["mode"]))
	case schemalog.Settings:
		for _, name := range slices.Sorted(maps.Keys(answer)) {
			if slices.Contains([]string{"compatibility", "compatibilityLevel", "alias", "normalize"}, name) {
				name += "=" + answer.Text(name)
			}
			details = append(details, name)
		}
	}
	return details
}
