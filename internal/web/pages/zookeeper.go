package pages

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"strings"

	"github.com/kalda/kalda/internal/core/acl"
	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/query/zkquery"
)

// zooKeeper returns the ensemble. On a Kafka node the user needs a permission on the cluster.
func (r *request) zooKeeper(op acl.Operation) (zkquery.Source, error) {
	if !r.HasZooKeeper() {
		return nil, refuse(http.StatusNotFound, "This cluster does not use ZooKeeper.")
	}
	if r.Kafka != nil {
		if err := r.require(op, acl.Cluster, acl.ClusterName); err != nil {
			return nil, err
		}
	}
	return r.ZooKeeper(), nil
}

type ensembleDetail struct {
	Health  findings
	Servers []serverRow
	Charts  []chart
}

type serverRow struct {
	zkquery.Server
	Status status
}

func ensemblePage(ctx context.Context, r *request) (any, error) {
	source, err := r.zooKeeper(acl.Describe)
	if err != nil {
		return nil, err
	}
	d, e := new(ensembleDetail), source.Ensemble(ctx)
	d.Servers, d.Health = describeEnsemble(e), r.findings(ctx)
	if len(e.Requests) > 0 {
		d.Charts = []chart{
			newChart("Requests to this server", countScale, []series{{"requests", e.Requests}}),
			newChart("Transactions", countScale, []series{{"transactions", e.Transactions}}),
		}
	}
	return d, nil
}

func describeEnsemble(e zkquery.Ensemble) (rows []serverRow) {
	for _, s := range e.Servers {
		color := warning
		switch {
		case s.Role.Serves():
			color = good
		case s.Role == health.RoleUnknown:
			color = neutral
		case s.Role == health.RoleDown:
			color = critical
		}
		rows = append(rows, serverRow{s, status{color, string(s.Role)}})
	}
	return rows
}

// maxCrumbs bounds the links to ancestors, each of which repeats its whole path.
const maxCrumbs = 16

type znodeDetail struct {
	Path     string
	Crumbs   []znodeLink
	Stat     jute.Stat
	Owner    string
	ACL      []string
	Data     value
	Hidden   string // why there is no Data
	Children []znodeLink
	Pager    pager
}

type znodeLink struct{ Name, Path string }

func znodePage(ctx context.Context, r *request) (any, error) {
	// Kafka's znodes name every topic and ACL. Whoever may alter the cluster can grant themselves those anyway.
	source, err := r.zooKeeper(acl.Alter)
	if err != nil {
		return nil, err
	}
	d := &znodeDetail{Path: path.Clean("/" + r.Query.Get("path"))}
	r.Title = d.Path
	for p := d.Path; p != "/"; p = path.Dir(p) {
		d.Crumbs = append([]znodeLink{{path.Base(p), p}}, d.Crumbs...)
		if len(d.Crumbs) == maxCrumbs {
			d.Crumbs[0].Name = p[1:]
			break
		}
	}
	z, err := source.Znode(ctx, d.Path, r.User.ZooKeeper)
	switch {
	case errors.Is(err, zkquery.ErrNoNode):
		return nil, refuse(http.StatusNotFound, "There is no znode %s.", d.Path)
	case errors.Is(err, zkquery.ErrNoAuth) && r.Kafka == nil && r.Gate.Password != nil:
		challenge := r.Gate.Challenge(r.http)
		return nil, refuse(challenge.Status, "This znode's ACL does not let you read it. %s", challenge.Reason)
	case errors.Is(err, zkquery.ErrNoAuth):
		return nil, refuse(http.StatusForbidden, "This znode's ACL does not let you read it.")
	case err != nil:
		return nil, err
	}
	d.Stat, d.ACL = z.Stat, formatACL(z.ACL)
	if z.Stat.EphemeralOwner != 0 {
		d.Owner = fmt.Sprintf("%#x", uint64(z.Stat.EphemeralOwner))
	}
	d.Hidden = r.whyNoContents()
	if holdsKafkaSecrets(d.Path) {
		d.Hidden = "Kafka keeps credentials here, so the console never shows this data."
	}
	if d.Hidden == "" {
		d.Data = preview(z.Data, maxValue)
	}
	d.addChildren(r, z)
	return d, nil
}

// addChildren walks the children twice, to avoid a copy of what may be millions of names.
func (d *znodeDetail) addChildren(r *request, z *zkquery.Znode) {
	total, position := 0, 0
	for name := range z.Children {
		if r.matches(name) {
			total++
		}
	}
	d.Pager = newPager(r, "page", total)
	for name := range z.Children {
		if !r.matches(name) {
			continue
		}
		position++
		if position > d.Pager.Last {
			break
		}
		if position < d.Pager.First {
			continue
		}
		child := znodeLink{Name: name}
		if len(d.Path)+len(name) < maxLinkedPath {
			child.Path = path.Join(d.Path, name)
		}
		d.Children = append(d.Children, child)
	}
}

// maxLinkedPath is the length up to which an escaped path fits into a request.
const maxLinkedPath = 4 << 10

// holdsKafkaSecrets recognizes SCRAM keys, encrypted passwords and delegation tokens under any chroot.
func holdsKafkaSecrets(znode string) bool {
	return strings.Contains(znode, "/config/users/") || strings.Contains(znode, "/config/brokers/") ||
		strings.Contains(znode, "/delegation_token/")
}

// formatACL spells entries as zkCli's setAcl takes them, without the hashes of passwords.
func formatACL(entries []jute.ACL) (lines []string) {
	for i, e := range entries {
		if i == pageSize {
			return append(lines, fmt.Sprintf("and %d more", len(entries)-i))
		}
		id := e.ID.ID
		if e.ID.Scheme == "digest" {
			id, _, _ = strings.Cut(id, ":")
		}
		line := []byte(e.ID.Scheme + ":" + id + ":")
		for at, perm := range []int32{
			jute.PermCreate, jute.PermDelete, jute.PermRead, jute.PermWrite, jute.PermAdmin,
		} {
			if e.Perms&perm != 0 {
				line = append(line, "cdrwa"[at])
			}
		}
		lines = append(lines, string(line))
	}
	return lines
}
