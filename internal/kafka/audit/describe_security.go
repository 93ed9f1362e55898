package audit

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/nullable"
)

// aclEntry is an ACL, or a filter for ACLs.
type aclEntry = kmsg.CreateACLsRequestCreation

func (r *report) addACL(a aclEntry, code int16) {
	details := fmt.Sprintf("%v %v on %v:%v:%s from %s",
		a.PermissionType, a.Operation, a.ResourceType, a.ResourcePatternType, clip(a.ResourceName), clip(a.Host))
	r.add(resource{"ACL", a.Principal}, code, details)
}

func createACLs(r *report, req *kmsg.CreateACLsRequest, resp *kmsg.CreateACLsResponse) {
	for i := range min(len(req.Creations), len(resp.Results)) {
		r.addACL(req.Creations[i], resp.Results[i].ErrorCode)
	}
}

// deleteACLs reports each ACL that a filter matched, or the filter if it has failed.
func deleteACLs(r *report, req *kmsg.DeleteACLsRequest, resp *kmsg.DeleteACLsResponse) {
	const anything = "<any>"
	for i := range min(len(req.Filters), len(resp.Results)) {
		f, result := req.Filters[i], resp.Results[i]
		if result.ErrorCode != 0 {
			r.addACL(aclEntry{
				ResourceType: f.ResourceType, ResourceName: nullable.ValueOr(f.ResourceName, anything),
				ResourcePatternType: f.ResourcePatternType, Operation: f.Operation, PermissionType: f.PermissionType,
				Principal: nullable.ValueOr(f.Principal, anything), Host: nullable.ValueOr(f.Host, anything),
			}, result.ErrorCode)
		}
		for _, a := range result.MatchingACLs {
			r.addACL(aclEntry{
				ResourceType: a.ResourceType, ResourceName: a.ResourceName, ResourcePatternType: a.ResourcePatternType,
				Principal: a.Principal, Host: a.Host, Operation: a.Operation, PermissionType: a.PermissionType,
			}, a.ErrorCode)
		}
	}
}

type quotaEntity interface {
	kmsg.AlterClientQuotasRequestEntryEntity | kmsg.AlterClientQuotasResponseEntryEntity
}

func quotaResource[E quotaEntity](entity []E) resource {
	var names []string
	for _, e := range entity {
		part := kmsg.AlterClientQuotasRequestEntryEntity(e)
		names = append(names, part.Type+"/"+nullable.ValueOr(part.Name, defaultEntity))
	}
	slices.Sort(names)
	return resource{"Quota", strings.Join(names, ",")}
}

func alterQuotas(r *report, req *kmsg.AlterClientQuotasRequest, resp *kmsg.AlterClientQuotasResponse) {
	results := codes[resource]{}
	for _, answer := range resp.Entries {
		results.set(quotaResource(answer.Entity), answer.ErrorCode)
	}
	for _, entry := range req.Entries {
		res := quotaResource(entry.Entity)
		for _, op := range entry.Ops {
			if op.Remove {
				r.addPart(res, results.of(res), "-%s", op.Key)
			} else {
				r.addPart(res, results.of(res), "%s=%.15g", op.Key, op.Value)
			}
		}
	}
}

var scramMechanisms = map[int8]string{1: "SCRAM-SHA-256", 2: "SCRAM-SHA-512"}

func alterLogins(
	r *report, req *kmsg.AlterUserSCRAMCredentialsRequest, resp *kmsg.AlterUserSCRAMCredentialsResponse,
) {
	results := codes[string]{}
	for _, answer := range resp.Results {
		results.set(answer.User, answer.ErrorCode)
	}
	for _, login := range req.Deletions {
		r.add(resource{"User", login.Name}, results.of(login.Name), "delete "+scramMechanisms[login.Mechanism])
	}
	for _, login := range req.Upsertions {
		r.add(resource{"User", login.Name}, results.of(login.Name), "set "+scramMechanisms[login.Mechanism])
	}
}

// token names a delegation token by a hash of its secret, which is all that a renewal or an expiry has.
func token(hmac []byte) resource {
	res := resource{kind: "DelegationToken"}
	if len(hmac) > 0 {
		hash := sha256.Sum256(hmac)
		res.name = hex.EncodeToString(hash[:8])
	}
	return res
}

func createToken(
	r *report, req *kmsg.CreateDelegationTokenRequest, resp *kmsg.CreateDelegationTokenResponse,
) {
	owner := cmp.Or(nullable.ValueOr(req.OwnerPrincipalName, ""), resp.PrincipalName)
	r.add(token(resp.HMAC), resp.ErrorCode, "id="+resp.TokenID+" owner="+owner)
}

func renewToken(r *report, req *kmsg.RenewDelegationTokenRequest, resp *kmsg.RenewDelegationTokenResponse) {
	r.add(token(req.HMAC), resp.ErrorCode, fmt.Sprint("period.ms=", req.RenewTimeMillis))
}

func expireToken(
	r *report, req *kmsg.ExpireDelegationTokenRequest, resp *kmsg.ExpireDelegationTokenResponse,
) {
	r.add(token(req.HMAC), resp.ErrorCode, fmt.Sprint("period.ms=", req.ExpiryPeriodMillis))
}
