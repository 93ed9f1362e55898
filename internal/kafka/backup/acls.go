package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/backup"
	"github.com/kalda/kalda/internal/core/mirror"
	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/kafka/mirror/source"
)

// ACLChoice says whether a restore creates the ACLs that the destination lacks.
type ACLChoice int

const (
	// ACLsIfSafe creates them in a cluster that is not in use yet, and for copies of topics that still have
	// them. Any other restore is refused, because both adding an old ACL and leaving one out can widen access.
	ACLsIfSafe ACLChoice = iota
	// WithACLs creates them in any cluster.
	WithACLs
	// WithoutACLs leaves the destination's ACLs alone.
	WithoutACLs
)

// aclsPerRequest is below a controller's limit on the records of one operation.
const aclsPerRequest = 5000

func describeACLs(ctx context.Context, client *kgo.Client) (acls []backupfile.ACL, err error) {
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType, req.ResourcePatternType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny
	req.Operation, req.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	for _, r := range resp.Resources {
		for _, a := range r.ACLs {
			acls = append(acls, backupfile.ACL{
				ResourceType: int8(r.ResourceType), ResourceName: r.ResourceName,
				PatternType: int8(r.ResourcePatternType),
				Principal:   a.Principal, Host: a.Host,
				Operation: int8(a.Operation), Permission: int8(a.PermissionType),
			})
		}
	}
	return acls, kerr.ErrorForCode(resp.ErrorCode)
}

// createACLs begins with those that deny, so that an interruption grants nothing that they take away.
func createACLs(ctx context.Context, client *kgo.Client, acls []backupfile.ACL) error {
	slices.SortStableFunc(acls, func(a, b backupfile.ACL) int { return cmp.Compare(a.Permission, b.Permission) })
	for part := range slices.Chunk(acls, aclsPerRequest) {
		req := kmsg.NewPtrCreateACLsRequest()
		for _, a := range part {
			req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
				ResourceType: kmsg.ACLResourceType(a.ResourceType), ResourceName: a.ResourceName,
				ResourcePatternType: kmsg.ACLResourcePatternType(a.PatternType), Principal: a.Principal, Host: a.Host,
				Operation: kmsg.ACLOperation(a.Operation), PermissionType: kmsg.ACLPermissionType(a.Permission),
			})
		}
		resp, err := req.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		for _, result := range resp.Results {
			if err := kerr.ErrorForCode(result.ErrorCode); err != nil {
				return err
			}
		}
	}
	return nil
}

// isInUse reports whether the destination has topics other than those that this restore fills.
func (r *restoreRun) isInUse(cluster source.Cluster) bool {
	filled := map[string]bool{}
	for _, t := range r.topics {
		hasRecords := slices.ContainsFunc(t.partitions, func(p *partitionRestore) bool { return p.logEnd > 0 })
		filled[t.name] = !t.failed && !hasRecords
	}
	isOther := func(t mirror.Topic) bool { return isUserTopic(t) && !filled[t.Name] }
	return slices.ContainsFunc(cluster.Topics, isOther)
}

// restoreACLs runs before any topic is created, so that no record is ever readable without its ACLs.
func (r *restoreRun) restoreACLs(ctx context.Context, cluster source.Cluster) error {
	if len(r.manifest.ACLs) == 0 || r.ACLs == WithoutACLs {
		return nil
	}
	wanted, isSafe := r.manifest.ACLs, !r.isInUse(cluster)
	present, err := describeACLs(ctx, r.client)
	renames := slices.ContainsFunc(r.topics, (*topicRestore).isRenamed)
	if renames || len(r.topics) < len(r.manifest.Topics) {
		newNames, sameNames := map[string]string{}, map[string]string{}
		for _, t := range r.topics {
			if !t.exists { // Another topic of that name must not get these ACLs.
				newNames[t.saved.Name], sameNames[t.name] = t.name, t.name
			}
		}
		ofOriginals := backup.TopicACLs(present, newNames)
		wanted, present = backup.TopicACLs(wanted, newNames), backup.TopicACLs(present, sameNames)
		changes := len(backup.MissingACLs(wanted, ofOriginals)) + len(backup.MissingACLs(ofOriginals, wanted))
		isSafe = isSafe || changes == 0
		r.repo.Notice("a restore of some topics, or under new names, leaves out the ACLs of groups, transactional ids and the cluster")
	}
	missing := backup.MissingACLs(wanted, present)
	switch {
	case errors.Is(err, kerr.SecurityDisabled) && r.ACLs == WithACLs:
		return errors.New("--acls cannot be followed, because the destination has no authorizer")
	case errors.Is(err, kerr.SecurityDisabled):
		r.repo.Notice("the destination has no authorizer, so the backup's ACLs are not restored: any of its clients can read and write these topics")
		return nil
	case err != nil:
		return fmt.Errorf("reading the destination's ACLs (--no-acls leaves them alone): %w", err)
	case len(missing) == 0:
		return nil
	case r.ACLs == ACLsIfSafe && !isSafe:
		a := missing[0]
		return fmt.Errorf("the destination is in use and lacks %d of the backup's ACLs, such as %v %v on %v %s for %s; add --acls to create them, or --no-acls",
			len(missing), kmsg.ACLPermissionType(a.Permission), kmsg.ACLOperation(a.Operation),
			kmsg.ACLResourceType(a.ResourceType), a.ResourceName, a.Principal)
	}
	if err := createACLs(ctx, r.client, missing); err != nil {
		return fmt.Errorf("creating the ACLs: %w", err)
	}
	r.result.ACLs = len(missing)
	return nil
}
