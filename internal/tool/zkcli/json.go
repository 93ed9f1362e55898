package zkcli

import (
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/tool/cli"
)

const jsonUsage = "--json needs one of the commands ls, get, stat and getAcl on the command line"

// jsonQueries has the commands that take --json. Each describes znodes, given a valid path.
var jsonQueries = map[string]func(*shell, *parsedArgs) ([]cli.Object, error){
	"ls": listAsJSON, "get": dataAsJSON, "stat": statAsJSON, "getAcl": aclAsJSON,
}

// runAsJSON runs a command of jsonQueries. It prints nothing unless the result is whole.
func (s *shell) runAsJSON(p *parsedArgs) error {
	if err := checkPath(p.args[1]); err != nil {
		return err
	}
	objects, err := jsonQueries[p.args[0]](s, p)
	if err != nil {
		return err
	}
	return (&cli.Env{Out: s.jsonOut}).PrintJSON(objects)
}

func listAsJSON(s *shell, p *parsedArgs) ([]cli.Object, error) {
	objects := []cli.Object{}
	add := func(path string) { objects = append(objects, cli.Object{"path": path}) }
	if p.has("R") {
		err := s.walk(p.args[1], false, add)
		return objects, err
	}
	names, _, err := s.session.Children(s.ctx, p.args[1], false)
	slices.Sort(names)
	for _, name := range names {
		add(joinPath(p.args[1], name))
	}
	return objects, err
}

func statAsJSON(s *shell, p *parsedArgs) ([]cli.Object, error) {
	stat, err := s.session.Exists(s.ctx, p.args[1], false)
	if err != nil {
		return nil, err
	}
	return []cli.Object{describeZnode(p.args[1], stat)}, nil
}

func dataAsJSON(s *shell, p *parsedArgs) ([]cli.Object, error) {
	data, stat, err := s.session.Get(s.ctx, p.args[1], false)
	if err != nil {
		return nil, err
	}
	znode := describeZnode(p.args[1], stat)
	switch {
	case data == nil:
		znode["data"] = nil
	case p.has("b") || !utf8.Valid(data):
		znode["data_base64"] = data
	default:
		znode["data"] = string(data)
	}
	return []cli.Object{znode}, nil
}

func aclAsJSON(s *shell, p *parsedArgs) ([]cli.Object, error) {
	acl, stat, err := s.session.ACL(s.ctx, p.args[1])
	if err != nil {
		return nil, err
	}
	entries := make([]cli.Object, len(acl))
	for i, a := range acl {
		entries[i] = cli.Object{"scheme": a.ID.Scheme, "id": a.ID.ID, "permissions": permText(a.Perms)}
	}
	znode := describeZnode(p.args[1], stat)
	znode["acl"] = entries
	return []cli.Object{znode}, nil
}

// describeZnode writes ids as hexadecimal strings, because many JSON readers round 64-bit numbers.
func describeZnode(path string, s *jute.Stat) cli.Object {
	hex := func(id uint64) string { return fmt.Sprintf("0x%x", id) }
	return cli.Object{
		"path": path, "ctime": s.Ctime, "mtime": s.Mtime, "ephemeral_owner": hex(uint64(s.EphemeralOwner)),
		"czxid": hex(uint64(s.Czxid)), "mzxid": hex(uint64(s.Mzxid)), "pzxid": hex(uint64(s.Pzxid)),
		"cversion": s.Cversion, "data_version": s.Version, "acl_version": s.Aversion,
		"data_length": s.DataLength, "num_children": s.NumChildren,
	}
}
