package registry

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"mime"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/core/subjects"
	"github.com/kalda/kalda/internal/format/schemalog"
	"github.com/kalda/kalda/internal/kafka/authorizer"
)

// request is one call of the API.
type request struct {
	*Registry
	http  *http.Request
	user  authorizer.Session
	query url.Values

	// From the path. subject includes the context, and arg is a version, an id or a guid.
	context, subject, arg string

	hasLargeBody bool
	triedCommit  bool
	timed        context.Context // nil until the first call of ctx
	cancel       context.CancelFunc
}

// ctx bounds all of the request's waits. It is made on demand, because a look-up by id needs no timer.
func (q *request) ctx() context.Context {
	if q.timed == nil {
		q.timed, q.cancel = context.WithTimeout(q.http.Context(), requestTimeout)
	}
	return q.timed
}

// read answers from a state that has all acknowledged writes. If the leader is out of reach, the node's own
// state may give an answer, but never a refusal: a client takes "not found" as final.
func (q *request) read(answer func(*subjects.State) (any, error)) (any, error) {
	ctx, cancel := context.WithTimeout(q.ctx(), freshTimeout)
	defer cancel()
	_, _ = q.store.Sync(ctx)
	return q.readCurrent(answer)
}

// readCurrent is read for what never changes once it exists. It asks other nodes only before a refusal.
func (q *request) readCurrent(answer func(*subjects.State) (any, error)) (result any, err error) {
	current := q.store.Current()
	if current != nil {
		if result, err = answer(current.State); err == nil {
			return result, nil
		}
	}
	confirmed, syncErr := q.store.SyncConfirmed(q.ctx())
	switch {
	case syncErr != nil:
		return nil, syncErr
	case confirmed == current:
		return nil, err
	}
	return answer(confirmed.State)
}

// write commits what a plan returns. The plan first runs as a read, so that a request that changes nothing
// needs no leader, and slow checks do not hold up other writes.
func (q *request) write(plan func(*subjects.State) (any, []schemalog.Record, error)) (any, error) {
	var (
		plannedFor *subjects.State
		answer     any
		records    []schemalog.Record
		refusal    error
	)
	planOnce := func(s *subjects.State) ([]schemalog.Record, error) {
		if s != plannedFor {
			plannedFor = s
			answer, records, refusal = plan(s)
		}
		return records, refusal
	}
	_, err := q.read(func(s *subjects.State) (any, error) { return planOnce(s) })
	if err == nil && len(records) > 0 {
		err = q.commit(planOnce, q.http.Method != http.MethodDelete)
	}
	return answer, err
}

// decodeBody refuses the content types that an HTML form can send.
func (q *request) decodeBody(into any) error {
	if header := q.http.Header.Get("Content-Type"); header != "" {
		media, _, _ := mime.ParseMediaType(header)
		if !strings.HasSuffix(media, "json") && media != "application/octet-stream" {
			return subjects.Code(http.StatusUnsupportedMediaType).Errorf("Send the header Content-Type: application/json")
		}
	}
	var body bytes.Buffer
	_, err := io.CopyN(&body, q.http.Body, smallBodyBytes)
	if err == nil {
		if err := q.largeBodies.acquire(q.ctx(), q.user.Client()); err != nil {
			return err
		}
		q.hasLargeBody = true
		body.Grow(int(min(max(q.http.ContentLength, 0), maxBodyBytes)))
		_, err = io.CopyN(&body, q.http.Body, maxBodyBytes-smallBodyBytes+1)
	}
	if err == nil {
		return subjects.TooLarge.Errorf("The request has more than %d bytes", maxBodyBytes)
	}
	if !errors.Is(err, io.EOF) {
		return subjects.BadRequest.Errorf("Cannot read the request's body: %v", err)
	}
	return decodeJSON(body.Bytes(), into)
}

func decodeJSON(body []byte, into any) error {
	values, depth := schemalog.Measure(body)
	if values > maxBodyValues || depth > maxBodyDepth {
		return subjects.TooLarge.Errorf("The request has more than %d JSON values or %d levels", maxBodyValues, maxBodyDepth)
	}
	const byteOrderMark = "\ufeff" // Editors on Windows may start a file with it.
	if err := json.Unmarshal(bytes.TrimPrefix(body, []byte(byteOrderMark)), into); err != nil {
		return subjects.BadRequest.Errorf("Cannot read the request's body: %v", err)
	}
	return nil
}

func (q *request) release() {
	if q.timed != nil {
		q.cancel()
	}
	if q.hasLargeBody {
		q.largeBodies.release(q.user.Client())
	}
}

func (q *request) flag(name string) bool { return strings.EqualFold(q.query.Get(name), "true") }

// lists reports whether the parameters deleted and deletedOnly select a version.
func (q *request) lists(v *subjects.Version) bool {
	if q.flag("deletedOnly") {
		return v.Deleted
	}
	return !v.Deleted || q.flag("deleted")
}

func (q *request) versionNumber() (int32, error) {
	if strings.EqualFold(q.arg, "latest") || q.arg == "-1" {
		return subjects.Latest, nil
	}
	n, err := strconv.ParseInt(q.arg, 10, 32)
	if err != nil || n < 1 {
		return 0, subjects.InvalidVersion.Errorf("The specified version '%s' is not a valid version id. Allowed values are between [1, 2^31-1] and the string \"latest\"", q.arg)
	}
	return int32(n), nil
}

// page applies the parameters offset and limit. The result is never nil, which JSON would show as null.
func page[T any](q *request, items []T) []T {
	offset, _ := strconv.Atoi(q.query.Get("offset"))
	if max(offset, 0) >= len(items) {
		return []T{}
	}
	items = items[max(offset, 0):]
	if limit, _ := strconv.Atoi(q.query.Get("limit")); limit > 0 && limit < len(items) {
		return items[:limit]
	}
	return items
}
