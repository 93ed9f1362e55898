package apply

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/desired"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/users"
)

// userEntity is the type of the entity that holds a user's quotas.
const userEntity = "user"

type userChange = *desired.UserChange

func hasNewQuotas(c userChange) bool { return len(c.SetQuotas)+len(c.UnsetQuotas) > 0 }

func newLogins(plan *desired.Plan) []userChange {
	return where(plan.Users, func(c userChange) bool { return c.NeedsClientFile })
}

func (s *session) alterQuotas(m mode) operation[userChange] {
	send := func(changes []userChange) ([]error, error) {
		req := kmsg.NewPtrAlterClientQuotasRequest()
		req.ValidateOnly = m == tryOut
		for _, c := range changes {
			entry := kmsg.AlterClientQuotasRequestEntry{
				Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: userEntity, Name: &c.Name}},
			}
			for _, key := range slices.Sorted(maps.Keys(c.SetQuotas)) {
				entry.Ops = append(entry.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: key, Value: c.SetQuotas[key]})
			}
			for _, key := range c.UnsetQuotas {
				entry.Ops = append(entry.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: key, Remove: true})
			}
			req.Entries = append(req.Entries, entry)
		}
		resp, err := request[*kmsg.AlterClientQuotasResponse](s, s.anyBroker(), req)
		if err != nil {
			return nil, err
		}
		results := map[string]error{}
		for _, e := range resp.Entries {
			if len(e.Entity) == 1 && e.Entity[0].Name != nil {
				results[*e.Entity[0].Name] = java.ErrorFor(e.ErrorCode, e.ErrorMessage)
			}
		}
		return inOrder(changes, func(c userChange) string { return c.Name }, results), nil
	}
	return operation[userChange]{send: send}
}

func (s *session) addACLs() operation[desired.UserACL] {
	send := func(acls []desired.UserACL) (results []error, _ error) {
		req := kmsg.NewPtrCreateACLsRequest()
		for _, a := range acls {
			b := a.ACL.Binding(a.User.Name)
			req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
				ResourceType: kmsg.ACLResourceType(b.Resource), ResourceName: b.Name,
				ResourcePatternType: kmsg.ACLResourcePatternType(b.Type), Principal: b.Principal, Host: b.Host,
				Operation: kmsg.ACLOperation(b.Operation), PermissionType: kmsg.ACLPermissionType(b.Permission),
			})
		}
		resp, err := request[*kmsg.CreateACLsResponse](s, s.anyBroker(), req)
		if err != nil {
			return nil, err
		}
		for _, r := range resp.Results {
			results = append(results, java.ErrorFor(r.ErrorCode, r.ErrorMessage))
		}
		return results, checkCount(len(results), len(acls))
	}
	return operation[desired.UserACL]{send: send}
}

func (s *session) removeACLs() operation[desired.UserACL] {
	send := func(acls []desired.UserACL) (results []error, _ error) {
		req := kmsg.NewPtrDeleteACLsRequest()
		for _, a := range acls {
			req.Filters = append(req.Filters, users.ExactFilter(a.ACL.Binding(a.User.Name)))
		}
		resp, err := request[*kmsg.DeleteACLsResponse](s, s.anyBroker(), req)
		if err != nil {
			return nil, err
		}
		for _, r := range resp.Results {
			result := java.ErrorFor(r.ErrorCode, r.ErrorMessage)
			for _, match := range r.MatchingACLs {
				result = cmp.Or(result, java.ErrorFor(match.ErrorCode, match.ErrorMessage))
			}
			results = append(results, result)
		}
		return results, checkCount(len(results), len(acls))
	}
	return operation[desired.UserACL]{send: send}
}

func checkCount(results, acls int) error {
	if results != acls {
		return fmt.Errorf("the broker sent %d results for %d ACLs", results, acls)
	}
	return nil
}

// login is a user's credential for one mechanism. It is to be removed if it has no password.
type login struct {
	user                userChange
	mechanism, password string
}

// alterLogins takes at most one login of each user, which is all that a request may hold.
func (s *session) alterLogins() operation[login] {
	send := func(logins []login) ([]error, error) {
		var remove []kadm.DeleteSCRAM
		var store []kadm.UpsertSCRAM
		for _, l := range logins {
			if l.password == "" {
				remove = append(remove, kadm.DeleteSCRAM{User: l.user.Name, Mechanism: users.Mechanism(l.mechanism)})
			} else {
				store = append(store, users.NewLogin(l.user.Name, l.mechanism, l.password))
			}
		}
		ctx, cancel := s.context()
		defer cancel()
		altered, err := kadm.NewClient(s.client).AlterUserSCRAMs(ctx, remove, store)
		if err != nil {
			return nil, fmt.Errorf("cannot change the logins: %w", err)
		}
		results := map[string]error{}
		for name, result := range altered {
			results[name] = result.Err
			if result.Err != nil && result.ErrMessage != "" {
				results[name] = fmt.Errorf("%w (%s)", result.Err, result.ErrMessage)
			}
		}
		return inOrder(logins, func(l login) string { return l.user.Name }, results), nil
	}
	return operation[login]{send: send, isDone: hasCode(kerr.ResourceNotFound)}
}
