package pages

import (
	"cmp"
	"context"
	"slices"

	"github.com/kalda/kalda/internal/core/acl"
)

type aclList struct {
	ACLs  []acl.Binding
	Pager pager
}

func compareResources(a, b acl.Binding) int {
	return cmp.Or(cmp.Compare(a.Resource, b.Resource), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Type, b.Type))
}

var aclColumns = columns[acl.Binding]{
	"principal":  by(func(b acl.Binding) string { return b.Principal }),
	"host":       by(func(b acl.Binding) string { return b.Host }),
	"permission": by(func(b acl.Binding) string { return b.Permission.String() }),
	"operation":  by(func(b acl.Binding) string { return b.Operation.String() }),
	"resource":   compareResources,
	"name":       by(func(b acl.Binding) string { return b.Name }),
}

// aclsPage lists all ACLs, under the permission that DescribeAcls needs.
func aclsPage(_ context.Context, r *request) (any, error) {
	if err := r.needsCluster(); err != nil {
		return nil, err
	}
	var rows []acl.Binding
	for entry := range r.cluster.Image().ACLs() {
		if b := acl.FromRecord(entry); r.matches(b.Principal) || r.matches(b.Name) {
			rows = append(rows, b)
		}
	}
	slices.SortFunc(rows, func(a, b acl.Binding) int {
		return cmp.Or(cmp.Compare(a.Principal, b.Principal), compareResources(a, b),
			cmp.Compare(a.Operation, b.Operation), cmp.Compare(a.Permission, b.Permission),
			cmp.Compare(a.Host, b.Host))
	})
	aclColumns.sort(r, rows)
	var list aclList
	list.ACLs, list.Pager = paginate(r, "page", rows)
	return &list, nil
}
