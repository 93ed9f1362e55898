package actions

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/access"
	"github.com/kalda/kalda/internal/core/rights"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

// ChangeACLs adds and then removes ACLs of one user. In that order, a client that moves from one right to
// another is never refused in between.
func ChangeACLs(ctx context.Context, c *kafkaquery.Cluster, user string, add, remove []rights.ACL) error {
	if len(add) > 0 {
		if err := createACLs(ctx, c, user, add); err != nil {
			return err
		}
	}
	if len(remove) == 0 {
		return nil
	}
	err := deleteACLs(ctx, c, user, remove)
	if err != nil && len(add) > 0 {
		refusal := *access.RefusalOf(err)
		refusal.Reason = "The new right is granted, but revoking has failed: " + refusal.Reason
		return errors.Join(&refusal, err)
	}
	return err
}

func createACLs(ctx context.Context, c *kafkaquery.Cluster, user string, acls []rights.ACL) error {
	req := new(kmsg.CreateACLsRequest)
	for _, a := range acls {
		b := a.Binding(user)
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceType(b.Resource), ResourceName: b.Name,
			ResourcePatternType: kmsg.ACLResourcePatternType(b.Type), Principal: b.Principal, Host: b.Host,
			Operation: kmsg.ACLOperation(b.Operation), PermissionType: kmsg.ACLPermissionType(b.Permission),
		})
	}
	resp, err := c.WriteToAny(ctx, req)
	if err != nil {
		return explainOldBroker(err)
	}
	answers := resp.(*kmsg.CreateACLsResponse).Results
	for _, answer := range answers {
		if err := resultOf(answer.ErrorCode, answer.ErrorMessage); err != nil {
			return err
		}
	}
	if len(answers) != len(acls) {
		return errNoAnswer
	}
	return nil
}

// deleteACLs sends filters that name every field, so each matches one ACL at most.
func deleteACLs(ctx context.Context, c *kafkaquery.Cluster, user string, acls []rights.ACL) error {
	req := new(kmsg.DeleteACLsRequest)
	for _, a := range acls {
		b := a.Binding(user)
		req.Filters = append(req.Filters, kmsg.DeleteACLsRequestFilter{
			ResourceType: kmsg.ACLResourceType(b.Resource), ResourceName: &b.Name,
			ResourcePatternType: kmsg.ACLResourcePatternType(b.Type), Principal: &b.Principal, Host: &b.Host,
			Operation: kmsg.ACLOperation(b.Operation), PermissionType: kmsg.ACLPermissionType(b.Permission),
		})
	}
	resp, err := c.WriteToAny(ctx, req)
	if err != nil {
		return explainOldBroker(err)
	}
	answers := resp.(*kmsg.DeleteACLsResponse).Results
	for _, answer := range answers {
		if err := resultOf(answer.ErrorCode, answer.ErrorMessage); err != nil {
			return err
		}
		for _, match := range answer.MatchingACLs {
			if err := resultOf(match.ErrorCode, match.ErrorMessage); err != nil {
				return err
			}
		}
	}
	if len(answers) != len(acls) {
		return errNoAnswer
	}
	return nil
}
