package registry

import (
	"errors"
	"io"
	"net/http"
	"slices"

	"github.com/kalda/kalda/internal/core/subjects"
	"github.com/kalda/kalda/internal/format/schemalog"
)

type (
	object   = map[string]any
	bareText string // is sent as it is
)

// versionList is encoded one by one, because it may hold the whole registry.
type versionList struct {
	versions []*subjects.Version
	aliases  map[string][]string // by subject
}

// schemaAnswer is a version as the API shows it.
type schemaAnswer struct {
	Subject string `json:"subject,omitempty"`
	Version int32  `json:"version,omitempty"`
	ID      int32  `json:"id,omitempty"`
	GUID    string `json:"guid"`
	schemalog.Body
	Deleted bool     `json:"deleted,omitempty"`
	Aliases []string `json:"aliases,omitempty"`
	MaxID   int32    `json:"maxId,omitempty"`
}

func newSchemaAnswer(v *subjects.Version) *schemaAnswer {
	return &schemaAnswer{
		Subject: v.Subject, Version: v.Version, ID: v.ID, GUID: v.GUID().String(), Body: v.Body, Deleted: v.Deleted,
	}
}

// show returns a version in the format that the request asks for.
func (q *request) show(s *subjects.State, v *subjects.Version) (*schemaAnswer, error) {
	answer := newSchemaAnswer(v)
	if q.query.Get("referenceFormat") == "qualified" {
		answer.References = slices.Clone(v.References)
		for i, ref := range v.References {
			answer.References[i].Subject = subjects.Sibling(v.Subject, ref.Subject)
		}
	}
	if err := q.checkShowable(v); err != nil {
		return answer, err
	}
	var render func(subjects.Source) (string, error)
	switch format := q.query.Get("format"); {
	case format == "serialized" && v.Type == "PROTOBUF":
		render = q.parser().serialize
	case format == "resolved" && v.Type == "" && len(v.References) > 0:
		render = q.parser().resolve
	default:
		return answer, nil
	}
	source, err := s.SourceOf(v)
	if err == nil {
		answer.Text, err = render(source)
	}
	return answer, err
}

// textOnly adapts a handler that returns a *schemaAnswer.
func textOnly(serve func(*request) (any, error)) func(*request) (any, error) {
	return func(q *request) (any, error) {
		answer, err := serve(q)
		if err != nil {
			return nil, err
		}
		return bareText(answer.(*schemaAnswer).Text), nil
	}
}

func setHeaders(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
}

func writeAnswer(w http.ResponseWriter, answer any) {
	setHeaders(w)
	switch answer := answer.(type) {
	case bareText:
		_, _ = io.WriteString(w, string(answer))
	case versionList:
		_, _ = io.WriteString(w, "[")
		for i, v := range answer.versions {
			if i > 0 {
				_, _ = io.WriteString(w, ",")
			}
			item := newSchemaAnswer(v)
			item.Aliases = answer.aliases[v.Subject]
			if err := schemalog.Write(w, item); err != nil {
				return
			}
		}
		_, _ = io.WriteString(w, "]")
	default:
		_ = schemalog.Write(w, answer)
	}
}

func statusError(status int) error {
	return subjects.Code(status).Errorf("HTTP %d %s", status, http.StatusText(status))
}

// RefuseLogin answers a request whose sender could not be identified.
func (g *Registry) RefuseLogin(w http.ResponseWriter, status int, reason string) {
	if status == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", `Basic realm="Kalda", charset="UTF-8"`)
	}
	g.writeError(w, subjects.Code(status).Errorf("%s", reason))
}

func (g *Registry) writeError(w http.ResponseWriter, err error) {
	code := subjects.StoreError
	if refusal, ok := errors.AsType[*subjects.Error](err); ok {
		code = refusal.Code
	}
	if code.Status() >= http.StatusInternalServerError {
		g.failed.Inc()
	} else {
		g.refused.Inc()
	}
	setHeaders(w)
	w.WriteHeader(code.Status())
	_ = schemalog.Write(w, subjects.Error{Code: code, Message: err.Error()})
}
