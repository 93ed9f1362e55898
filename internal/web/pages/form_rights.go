package pages

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/rights"
	"github.com/kalda/kalda/internal/web/actions"
)

// maxUserName bounds the name in the form's address. A certificate's subject can be long.
const maxUserName = 1000

// kindLabels says what each kind of right allows.
var kindLabels = map[rights.Kind]string{
	rights.Produce:         "write to topics",
	rights.Consume:         "read topics",
	rights.Group:           "join groups",
	rights.TransactionalID: "run transactions",
	rights.Create:          "create topics",
	rights.Manage:          "create, change and delete topics",
}

type kindOption struct{ Name, Label string }

// rightsEditor is the form for one user. It sends only what to grant and what to revoke, so that another
// administrator's changes meanwhile are kept.
type rightsEditor struct {
	User    string
	IsSuper bool
	Rows    []rightRow
	Pager   pager
	Kinds   []kindOption
	Hazards []string

	change  actions.RightsChange
	revoked rights.Set
	invalid error // of the submitted fields
}

// rightRow is a named right, or a plain ACL.
type rightRow struct {
	ID, Text string
	ACLs     []rights.ACL // of a named right
	Revoke   bool
}

// Consent is what the form submits to confirm these warnings for this change, and no others.
func (e *rightsEditor) Consent() string {
	return fingerprint(fmt.Sprintf("%q %#v %#v", e.Hazards, e.change.Add, e.change.Remove))
}

// fingerprint stands for a text in a form, because a browser changes some of the characters that names can
// have.
func fingerprint(text string) string { return fmt.Sprintf("%.12x", sha256.Sum256([]byte(text))) }

// MayChangeRights reports whether to offer the form for a user's rights.
func (r *request) MayChangeRights() bool {
	return r.offersAdministration() && r.Kafka.Policy != nil && r.User.MayOnCluster(acl.Alter)
}

func aclsOfUser(img *meta.Image, name string) (acls []rights.ACL) {
	for entry := range img.ACLs() {
		if user, a, isUser := rights.FromBinding(acl.FromRecord(entry)); isUser && user == name {
			acls = append(acls, a)
		}
	}
	return acls
}

// editedUser returns the user that the query names.
func (r *request) editedUser() (string, error) {
	if err := r.require(acl.Alter, acl.Cluster, acl.ClusterName); err != nil {
		return "", err
	}
	name := r.Query.Get("name")
	switch {
	case r.Kafka.Policy == nil:
		return "", refuse(http.StatusConflict, "This node enforces no ACLs, so every user may do everything. Set authorizer.class.name first.")
	case name == "" || len(name) > maxUserName:
		return "", refuse(http.StatusBadRequest, "The user's name must have 1 to %d bytes.", maxUserName)
	case strings.HasPrefix(name, "User:"):
		return "", refuse(http.StatusBadRequest, "Give the user's name without the prefix User:.")
	}
	r.Title = name
	return name, nil
}

func newRightsEditor(r *request) (*rightsEditor, error) {
	name, err := r.editedUser()
	if err != nil {
		return nil, err
	}
	e := &rightsEditor{User: name, IsSuper: slices.Contains(r.SuperUsers(), name)}
	for _, kind := range rights.Kinds() {
		e.Kinds = append(e.Kinds, kindOption{kind.String(), kindLabels[kind]})
	}
	has := aclsOfUser(r.cluster.Image(), name)
	e.Rows, e.Pager = paginate(r, "page", e.listRights(rights.FromACLs(has), r.Form["revoke"]))
	granted, err := r.grantedRight()
	if err != nil {
		e.invalid = err
	}
	e.change = actions.PlanRights(name, has, granted, e.revoked)
	if e.invalid == nil && len(e.change.Add)+len(e.change.Remove) > 0 {
		e.Hazards = e.change.Hazards(r.Kafka.Policy.AllowIfNoACL)
	}
	return e, nil
}

// listRights returns a row for each right and each plain ACL. It adds those with a ticked ID to e.revoked.
func (e *rightsEditor) listRights(held rights.Set, ticked []string) (rows []rightRow) {
	unmatched := map[string]bool{}
	for _, id := range ticked {
		unmatched[id] = true
	}
	addRow := func(item fmt.Stringer, acls []rights.ACL) (isTicked bool) {
		id := fingerprint(fmt.Sprintf("%#v", item))
		isTicked = unmatched[id]
		delete(unmatched, id)
		rows = append(rows, rightRow{ID: id, Text: item.String(), ACLs: acls, Revoke: isTicked})
		return isTicked
	}
	for _, right := range held.Rights {
		if addRow(right, right.ACLs()) {
			e.revoked.Rights = append(e.revoked.Rights, right)
		}
	}
	for _, a := range held.Plain {
		if addRow(a, nil) {
			e.revoked.Plain = append(e.revoked.Plain, a)
		}
	}
	if len(unmatched) > 0 {
		e.invalid = refuse(http.StatusConflict, "The user's rights have changed since this form was opened. Nothing is saved; check them again.")
	}
	return rows
}

// grantedRight reads the fields for a new right, which may be empty.
func (r *request) grantedRight() (granted rights.Set, err error) {
	name := strings.TrimSpace(r.Form.Get("resource"))
	if name == "" {
		return granted, nil
	}
	kinds := rights.Kinds()
	i := slices.IndexFunc(kinds, func(k rights.Kind) bool { return k.String() == r.Form.Get("kind") })
	if i < 0 {
		return granted, refuse(http.StatusBadRequest, "The kind of right must be one of %v.", kinds)
	}
	if len(name) > maxName {
		return granted, refuse(http.StatusBadRequest, "The name to grant can have at most %d bytes.", maxName)
	}
	right := rights.Right{Kind: kinds[i], Name: name}
	if err := right.Check(); err != nil {
		return granted, refuse(http.StatusBadRequest, "The name to grant is not valid: %v.", err)
	}
	return rights.Set{Rights: []rights.Right{right}}, nil
}

func rightsForm(_ context.Context, r *request) (any, error) { return newRightsEditor(r) }

func changeRights(ctx context.Context, r *request) (o actions.Outcome, err error) {
	e, err := newRightsEditor(r)
	if err != nil {
		return o, err
	}
	add, remove := e.change.Add, e.change.Remove
	switch {
	case e.invalid != nil:
		return o, e.invalid
	case len(add)+len(remove) == 0:
		return o, refuse(http.StatusBadRequest, "Nothing is changed. Name a right that the user lacks, or tick one to revoke.")
	case len(e.Hazards) > 0 && r.Form.Get("consent") != e.Consent():
		return o, refuse(http.StatusConflict, "Nothing is saved yet, because this change needs your confirmation.")
	}
	o.Details = []any{"added", fmt.Sprint(add), "removed", fmt.Sprint(remove)}
	if err := actions.ChangeACLs(ctx, r.cluster, e.User, add, remove); err != nil {
		return o, err
	}
	after := rights.Set{Plain: e.change.After()}
	r.awaitImage(func(img *meta.Image) bool {
		missing, extra := rights.Replace(aclsOfUser(img, e.User), after)
		return len(missing)+len(extra) == 0
	})
	o.Message = fmt.Sprintf("Added %s and removed %s.", plural(len(add), "ACL"), plural(len(remove), "ACL"))
	o.Message += stillAllowed(slices.Concat(after.Plain, aclsOfUser(r.cluster.Image(), acl.Wildcard)), remove)
	o.Next = "user/rights?name=" + url.QueryEscape(e.User)
	return o, nil
}

// stillAllowed returns a sentence about the first removed ACL that a remaining one makes up for, or "".
func stillAllowed(remaining, removed []rights.ACL) string {
	for _, a := range removed {
		if covering := rights.Covering(remaining, a); len(covering) > 0 {
			return fmt.Sprintf(" The user may still %s, because of the ACL %q.", displayName(a.String()), displayName(covering[0].String()))
		}
	}
	return ""
}
