package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/registry/schema"
)

// Confluent's error codes for what a subject lacks.
const (
	codeNoSubject = 40401
	codeNoVersion = 40402
	codeNoSchema  = 40403
)

// ErrNoVersions means that a registry has not checked a schema, because its subject has no version yet.
var ErrNoVersions = errors.New("the subject has no version")

// Candidate is a schema to look up, check or register.
type Candidate struct {
	Type       schema.Type `json:"schemaType,omitempty"`
	Text       string      `json:"schema"`
	References []Reference `json:"references,omitempty"`
}

// body leaves out the default type, because servers that know only Avro refuse the field.
func (s Candidate) body() Candidate {
	if s.Type == schema.Avro {
		s.Type = ""
	}
	return s
}

// IsAbsent reports whether a registry has answered that a subject, a version or a schema does not exist.
func IsAbsent(err error) bool {
	refusal, ok := errors.AsType[*Error](err)
	return ok && (refusal.Code == codeNoSubject || refusal.Code == codeNoVersion || refusal.Code == codeNoSchema)
}

// LookUp returns the live version of a subject that holds a schema. See IsAbsent for the error if none does.
func (c *Client) LookUp(ctx context.Context, subject string, s Candidate) (Schema, error) {
	return call[Schema](ctx, c, request{path: "/subjects/" + escape(subject), body: s.body()})
}

// Register adds a schema to a subject, and returns its id. Repeating the call is safe, since a schema that
// the subject already has keeps its id.
func (c *Client) Register(ctx context.Context, subject string, s Candidate) (int32, error) {
	path := "/subjects/" + escape(subject) + "/versions"
	registered, err := call[Schema](ctx, c, request{path: path, body: s.body()})
	if err == nil && registered.ID == 0 {
		err = errors.New("the reply of the schema registry has no id")
	}
	return registered.ID, err
}

// Check returns the reasons why the subject's compatibility level would refuse a schema, or none.
func (c *Client) Check(ctx context.Context, subject string, s Candidate) (reasons []string, _ error) {
	reasons, err := c.checkAgainst(ctx, subject, "", s)
	refusal, isRefused := errors.AsType[*Error](err)
	if isRefused && (refusal.Status == http.StatusNotFound || refusal.Status == http.StatusMethodNotAllowed) {
		return c.checkEachVersion(ctx, subject, s)
	}
	return reasons, err
}

// checkEachVersion is Check for the servers that compare a schema only with one version at a time.
func (c *Client) checkEachVersion(ctx context.Context, subject string, s Candidate) ([]string, error) {
	versions, err := c.Versions(ctx, subject)
	if IsAbsent(err) || err == nil && len(versions) == 0 {
		return nil, ErrNoVersions
	}
	if err != nil {
		return nil, err
	}
	level, err := c.Compatibility(ctx, subject)
	if err != nil {
		return nil, err
	}
	if !strings.HasSuffix(level, "_TRANSITIVE") {
		return c.checkAgainst(ctx, subject, "/latest", s)
	}
	for _, version := range versions {
		reasons, err := c.checkAgainst(ctx, subject, "/"+strconv.Itoa(int(version)), s)
		if err != nil || len(reasons) > 0 {
			return reasons, err
		}
	}
	return nil, nil
}

func (c *Client) checkAgainst(ctx context.Context, subject, version string, s Candidate) ([]string, error) {
	type verdict struct {
		IsCompatible *bool    `json:"is_compatible"`
		Messages     []string `json:"messages"`
	}
	path := fmt.Sprintf("/compatibility/subjects/%s/versions%s?verbose=true", escape(subject), version)
	v, err := call[verdict](ctx, c, request{path: path, body: s.body()})
	switch {
	case err != nil:
		return nil, err
	case v.IsCompatible == nil:
		return nil, errors.New("the reply of the schema registry has no is_compatible")
	case *v.IsCompatible:
		return nil, nil
	case len(v.Messages) == 0:
		return []string{"The registry gives no reason."}, nil
	}
	return v.Messages, nil
}
