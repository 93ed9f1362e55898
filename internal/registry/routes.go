package registry

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/kalda/kalda/internal/core/subjects"
	"github.com/kalda/kalda/internal/version"
)

// route is an entry of the API. http.ServeMux is not used because it redirects paths with repeated slashes or
// dots, which clients send and do not expect to be redirected.
type route struct {
	method string
	path   []string // SUBJECT and ARG match any segment
	serve  func(*request) (any, error)
}

func routes() (all []route) {
	add := func(method, path string, serve func(*request) (any, error)) {
		all = append(all, route{method, splitPath(path), serve})
	}
	fixed := func(answer any) func(*request) (any, error) {
		return func(*request) (any, error) { return answer, nil }
	}
	add("GET", "/schemas/ids/ARG", (*request).getByID)
	add("GET", "/schemas/ids/ARG/schema", textOnly((*request).getByID))
	add("GET", "/schemas/ids/ARG/subjects", (*request).listSubjectsOfID)
	add("GET", "/schemas/ids/ARG/versions", (*request).listVersionsOfID)
	add("GET", "/schemas/guids/ARG", (*request).getByGUID)
	add("GET", "/schemas/types", fixed([]string{"JSON", "PROTOBUF", "AVRO"}))
	add("GET", "/schemas", (*request).listSchemas)
	add("GET", "/subjects", (*request).listSubjects)
	add("POST", "/subjects/SUBJECT", (*request).lookUp)
	add("DELETE", "/subjects/SUBJECT", (*request).deleteSubject)
	add("GET", "/subjects/SUBJECT/metadata", (*request).getByMetadata)
	add("GET", "/subjects/SUBJECT/versions", (*request).listVersions)
	add("POST", "/subjects/SUBJECT/versions", (*request).register)
	add("GET", "/subjects/SUBJECT/versions/ARG", (*request).getVersion)
	add("DELETE", "/subjects/SUBJECT/versions/ARG", (*request).deleteVersion)
	add("GET", "/subjects/SUBJECT/versions/ARG/schema", textOnly((*request).getVersion))
	add("GET", "/subjects/SUBJECT/versions/ARG/referencedby", (*request).listReferrers)
	add("POST", "/compatibility/subjects/SUBJECT/versions", (*request).checkCompatibility)
	add("POST", "/compatibility/subjects/SUBJECT/versions/ARG", (*request).checkCompatibility)
	for _, subject := range []string{"", "/SUBJECT"} {
		add("GET", "/config"+subject, (*request).getConfig)
		add("PUT", "/config"+subject, (*request).putConfig)
		add("DELETE", "/config"+subject, (*request).deleteConfig)
		add("GET", "/mode"+subject, (*request).getMode)
		add("PUT", "/mode"+subject, (*request).putMode)
		add("DELETE", "/mode"+subject, (*request).deleteMode)
	}
	add("GET", "/", fixed(object{}))
	add("GET", "/contexts", (*request).listContexts)
	add("GET", "/v1/metadata/id", (*request).getClusterID)
	add("GET", "/v1/metadata/version", fixed(object{"version": version.Number, "commitId": "kalda"}))
	return all
}

func splitPath(path string) []string {
	return strings.FieldsFunc(path, func(c rune) bool { return c == '/' })
}

// dispatch finds the request's route, and returns its answer.
func (q *request) dispatch() (any, error) {
	if err := q.crossOrigin.Check(q.http); err != nil {
		return nil, subjects.Forbidden.Errorf("%v", err)
	}
	path := splitPath(q.http.URL.EscapedPath())
	for i := range path {
		path[i], _ = url.PathUnescape(path[i]) // EscapedPath is always valid.
	}
	q.context = subjects.DefaultContext
	if len(path) > 2 && path[0] == "contexts" { // A client's base URL may select a context.
		q.context = "." + strings.TrimPrefix(strings.Trim(path[1], ":"), ".")
		path = path[2:]
	}
	method, status := q.http.Method, http.StatusNotFound
	if method == http.MethodHead {
		method = http.MethodGet
	}
	for _, r := range q.routes {
		subject, arg, ok := r.match(path)
		if ok && r.method == method {
			q.subject, q.arg = subjects.Qualify(q.context, subject), arg
			return q.serveAudited(r)
		}
		if ok {
			status = http.StatusMethodNotAllowed
		}
	}
	return nil, statusError(status)
}

func (r route) match(path []string) (subject, arg string, ok bool) {
	if len(path) != len(r.path) {
		return "", "", false
	}
	for i, segment := range path {
		switch r.path[i] {
		case "SUBJECT":
			subject = segment
		case "ARG":
			arg = segment
		case segment:
		default:
			return "", "", false
		}
	}
	return subject, arg, true
}

func (q *request) getClusterID() (any, error) {
	clusters := object{"kafka-cluster": q.clusterID, "schema-registry-cluster": "schema-registry"}
	return object{"id": "", "scope": object{"path": []string{}, "clusters": clusters}}, nil
}
