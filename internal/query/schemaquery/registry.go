// Package schemaquery shows a schema registry, the built-in one or another, to one user of the console.
//
// What it fetches is kept only for one HTTP request. So no user gets a schema through another's permissions,
// and a revocation applies to the next request.
package schemaquery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/access"
	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/memory"
	"github.com/kalda/kalda/internal/core/subjects"
	"github.com/kalda/kalda/internal/format/schemalog"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/registry"
	"github.com/kalda/kalda/internal/registry/client"
)

// callTimeout leaves a page the time to show its records without their schemas.
const callTimeout = 3 * time.Second

// Source is a node's registry. Either BuiltIn or Outside is set.
type Source struct {
	// BuiltIn returns the API of this node's registry, which applies the user's ACLs.
	BuiltIn func(user authorizer.Session) http.Handler
	// Outside has one login for all users, so this package applies the built-in registry's rule for it.
	Outside *client.Client
	Memory  memory.Limit
}

// Registry serves one HTTP request. It is not safe for concurrent use.
type Registry struct {
	client     *client.Client
	restricted *authorizer.Session // nil if the user may see whatever the client gets
	outage     error               // so that a silent registry costs one timeout
	memory     memory.Limit
	// referenced holds the versions that the schemas shown to a restricted user refer to. They have no Name.
	referenced map[client.Reference]bool
}

// As returns the registry as a user sees it, or nil if s is nil.
func (s *Source) As(user authorizer.Session) *Registry {
	switch {
	case s == nil:
		return nil
	case s.BuiltIn != nil:
		return &Registry{client: client.InProcess(s.BuiltIn(user)), memory: s.Memory}
	case user.Allows(acl.Read, acl.Topic, schemalog.Topic):
		return &Registry{client: s.Outside, memory: s.Memory}
	}
	return &Registry{
		client: s.Outside, restricted: &user, memory: s.Memory, referenced: map[client.Reference]bool{},
	}
}

var errDenied = &client.Error{
	Status: http.StatusForbidden, Message: "You lack the DESCRIBE permission on the topic of this schema's subject.",
}

func (r *Registry) hides(subject string) bool {
	return r.restricted != nil && !registry.MayRead(*r.restricted, subject)
}

func call[T any](
	ctx context.Context, r *Registry, ask func(context.Context) (T, error),
) (reply T, err error) {
	if r.outage != nil {
		return reply, r.outage
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	reply, err = ask(ctx)
	if ctx.Err() != nil {
		r.outage = err
	}
	return reply, err
}

// Refusal gives a page the status of a registry's error, where that concerns the user. A 401 does not: it is
// about the console's own login.
func Refusal(err error) error {
	e, ok := errors.AsType[*client.Error](err)
	if ok && (e.Status == http.StatusNotFound || e.Status == http.StatusForbidden) {
		return &access.Refusal{Status: e.Status, Reason: e.Message}
	}
	return err
}

// Subjects returns the subjects by name.
func (r *Registry) Subjects(ctx context.Context) ([]string, error) {
	names, err := call(ctx, r, r.client.Subjects)
	slices.Sort(names)
	return slices.DeleteFunc(names, r.hides), err
}

// Versions returns a subject's versions, the oldest first.
func (r *Registry) Versions(ctx context.Context, subject string) ([]int32, error) {
	if r.hides(subject) {
		return nil, errDenied
	}
	versions, err := call(ctx, r, func(ctx context.Context) ([]int32, error) {
		return r.client.Versions(ctx, subject)
	})
	slices.Sort(versions)
	return versions, err
}

// Compatibility returns the level that applies to a subject: its own, or else the registry's.
func (r *Registry) Compatibility(ctx context.Context, subject string) (string, error) {
	if r.hides(subject) {
		return "", errDenied
	}
	return call(ctx, r, func(ctx context.Context) (string, error) {
		return r.client.Compatibility(ctx, subject)
	})
}

// VersionsOf returns the versions that have an id, in the context where ByID finds it.
func (r *Registry) VersionsOf(ctx context.Context, id int32, subject string) ([]client.Reference, error) {
	versions, err := call(ctx, r, func(ctx context.Context) ([]client.Reference, error) {
		return r.client.VersionsOf(ctx, id, subject)
	})
	return slices.DeleteFunc(versions, func(v client.Reference) bool { return r.hides(v.Subject) }), err
}

// Version implements serde.Registry.
func (r *Registry) Version(ctx context.Context, subject string, version int32) (client.Schema, error) {
	qualified := subjects.Qualify(subjects.DefaultContext, subject)
	isReferenced := r.referenced[client.Reference{Subject: qualified, Version: version}]
	if r.hides(subject) && !isReferenced {
		return client.Schema{}, errDenied
	}
	found, err := call(ctx, r, func(ctx context.Context) (client.Schema, error) {
		return r.client.Version(ctx, subject, version)
	})
	if err == nil && found.Subject != qualified && r.hides(found.Subject) { // The name was an alias.
		return client.Schema{}, errDenied
	}
	r.allowReferences(subject, found)
	for i, to := range found.References { // A page links to them.
		if !strings.HasPrefix(to.Subject, ":.") {
			found.References[i].Subject = subjects.Sibling(found.Subject, to.Subject)
		}
	}
	return found, err
}

// allowReferences extends the right to read a schema of a subject to the versions that it refers to.
func (r *Registry) allowReferences(subject string, shown client.Schema) {
	if r.restricted == nil {
		return
	}
	for _, to := range shown.References {
		target := subjects.Sibling(cmp.Or(shown.Subject, subject), to.Subject)
		r.referenced[client.Reference{Subject: target, Version: to.Version}] = true
	}
}

// ByID implements serde.Registry.
func (r *Registry) ByID(ctx context.Context, id int32, subject string) (client.Schema, error) {
	return call(ctx, r, func(ctx context.Context) (client.Schema, error) {
		if err := r.authorizeID(ctx, id, subject); err != nil {
			return client.Schema{}, err
		}
		found, err := r.client.ByID(ctx, id, subject)
		r.allowReferences(subject, found)
		return found, err
	})
}

// authorizeID allows an id if the user may see one of its subjects, in the context where ByID finds it.
func (r *Registry) authorizeID(ctx context.Context, id int32, subject string) error {
	if r.restricted == nil {
		return nil
	}
	names, err := r.client.SubjectsOf(ctx, id, subject)
	if err == nil && len(slices.DeleteFunc(names, r.hides)) == 0 {
		return errDenied
	}
	return err
}

// ByGUID implements serde.Registry. The reply names no subject, so only a user who may see all gets it from
// an outside registry.
func (r *Registry) ByGUID(ctx context.Context, guid, subject string) (client.Schema, error) {
	if r.restricted != nil {
		message := fmt.Sprintf("A look-up by guid needs the READ permission on topic %s.", schemalog.Topic)
		return client.Schema{}, &client.Error{Status: http.StatusForbidden, Message: message}
	}
	return call(ctx, r, func(ctx context.Context) (client.Schema, error) {
		return r.client.ByGUID(ctx, guid, subject)
	})
}
