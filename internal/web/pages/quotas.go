package pages

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/record"
)

type quotaList struct {
	Quotas []quotaRow
	Pager  pager
}

type quotaRow struct {
	User, Client, IP quotaName
	Key, Limit       string
}

// quotaName is one part of the entity to which a quota applies. It is zero if the entity lacks that part.
type quotaName struct {
	Name      string
	IsDefault bool
}

var quotaColumns = columns[quotaRow]{
	"user":   by(func(q quotaRow) string { return q.User.Name }),
	"client": by(func(q quotaRow) string { return q.Client.Name }),
	"ip":     by(func(q quotaRow) string { return q.IP.Name }),
	"quota":  by(func(q quotaRow) string { return q.Key }),
}

// SeesQuotas reports whether the user may open the page about quotas.
func (r *request) SeesQuotas() bool { return r.User.MayOnCluster(acl.DescribeConfigs) }

// quotasPage lists all quotas, under the permission that DescribeClientQuotas needs.
func quotasPage(_ context.Context, r *request) (any, error) {
	if err := r.require(acl.DescribeConfigs, acl.Cluster, acl.ClusterName); err != nil {
		return nil, err
	}
	var rows []quotaRow
	for q := range r.cluster.Image().Quotas() {
		row := newQuotaRow(q)
		if r.matches(row.User.Name) || r.matches(row.Client.Name) || r.matches(row.IP.Name) {
			rows = append(rows, row)
		}
	}
	slices.SortStableFunc(rows, func(a, b quotaRow) int {
		return cmp.Or(cmp.Compare(a.User.Name, b.User.Name), cmp.Compare(a.Client.Name, b.Client.Name))
	})
	quotaColumns.sort(r, rows)
	var list quotaList
	list.Quotas, list.Pager = paginate(r, "page", rows)
	return &list, nil
}

func newQuotaRow(q *record.ClientQuota) quotaRow {
	names := map[string]quotaName{}
	for _, part := range q.Entity {
		if part.Name == nil {
			names[part.Type] = quotaName{IsDefault: true}
		} else {
			names[part.Type] = quotaName{Name: *part.Name}
		}
	}
	return quotaRow{names[meta.QuotaUser], names[meta.QuotaClient], names[meta.QuotaIP], q.Name, formatQuota(q)}
}

func formatQuota(q *record.ClientQuota) string {
	number := strconv.FormatFloat(q.Value, 'f', -1, 64)
	switch q.Name {
	case "producer_byte_rate", "consumer_byte_rate":
		return byteScale.perSecond(q.Value)
	case "request_percentage":
		return number + "% of a thread"
	case "controller_mutation_rate":
		return number + " partitions/s"
	case "connection_creation_rate":
		return number + " connections/s"
	}
	return number
}
