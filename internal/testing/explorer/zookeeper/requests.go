package zookeeper

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
)

// The znodes that protocol-level clients use.
const (
	register0     = "/r0" // a register's data begins with the id of the write that set it
	register1     = "/r1"
	largeRegister = "/large"
	journal       = "/journal"    // has a child for each create and multi, which is never deleted
	ephemerals    = "/ephemerals" // its children are named by their writes too

	initialValue = "initial"
	largeSize    = 64 << 10
)

func registerData(path, id string) []byte {
	if path == largeRegister {
		return append([]byte(id), make([]byte, largeSize)...)
	}
	return []byte(id)
}

func writeIDOf(data []byte) string {
	id, _, _ := bytes.Cut(data, []byte{0})
	return string(id)
}

// request is one request of a session, and what is known of its outcome.
type request struct {
	name        string
	op          jute.OpCode
	body        jute.Record
	mayFailWith jute.Code
	onReply     func(body jute.Record)
	logged      bool

	// Of a write.
	id      string
	creates string
	sets    []string
	deletes string
	applied jute.Zxid // its transaction, once a reply or the final tree has shown it

	session   *session
	conn      *connection
	xid       int32
	sentAt    time.Time
	committed jute.Zxid // the newest write that any client had had acknowledged by then

	answered bool
	zxid     jute.Zxid // in the reply's header
	code     jute.Code
}

func (q *request) String() string {
	return fmt.Sprintf("%s (xid %d of %s, sent to %s at %s)", strings.TrimSpace(q.name+" "+q.id), q.xid,
		q.session, q.conn.server.host, q.sentAt.Format("15:04:05,000"))
}

// operations make the requests that a send step can name. One that has nothing to do returns nil.
var operations = map[string]func(*client) *request{
	"create":    func(c *client) *request { return c.create(journal, jute.FlagPersistent) },
	"ephemeral": (*client).createEphemeral,
	"delete":    (*client).deleteEphemeral,
	"set0":      func(c *client) *request { return c.set(register0, -1) },
	"set1":      func(c *client) *request { return c.set(register1, -1) },
	"cas":       func(c *client) *request { return c.set(register0, c.session.versions[register0]) },
	"upload":    func(c *client) *request { return c.set(largeRegister, -1) },
	"multi":     func(c *client) *request { return c.multi(-1) },
	"multicas":  func(c *client) *request { return c.multi(c.session.versions[register1]) },
	"close":     (*client).closeSession,

	"sync":      func(*client) *request { return &request{op: jute.OpSync, body: &jute.PathOnly{Path: "/"}} },
	"get0":      func(c *client) *request { return c.get(register0, false) },
	"get1":      func(c *client) *request { return c.get(register1, false) },
	"download":  func(c *client) *request { return c.get(largeRegister, false) },
	"exists":    (*client).findLastCreate,
	"list":      func(c *client) *request { return c.list(false) },
	"watch0":    func(c *client) *request { return c.get(register0, true) },
	"watch1":    func(c *client) *request { return c.get(register1, true) },
	"watchlist": func(c *client) *request { return c.list(true) },
	"addwatch":  (*client).addWatch,
}

func (c *client) newWrite(op jute.OpCode) *request {
	c.writes++
	q := &request{op: op, id: fmt.Sprint(c.name, "-", c.writes)}
	c.history.writes[q.id] = q
	return q
}

func (c *client) create(parent string, flags int32) *request {
	q := c.newWrite(jute.OpCreate)
	q.creates, c.session.lastCreate = parent+"/"+q.id, q
	q.body = &jute.CreateRequest{Path: q.creates, ACL: jute.OpenACL(), Flags: flags}
	q.onReply = func(body jute.Record) {
		if path := body.(*jute.PathOnly).Path; path != q.creates {
			c.report(wrongResult, "%s returns %s", q, path)
		}
	}
	return q
}

func (c *client) createEphemeral() *request {
	previous := c.session.lastCreate
	q := c.create(ephemerals, jute.FlagEphemeral)
	c.session.ephemerals, c.session.lastCreate = append(c.session.ephemerals, q), previous
	return q
}

func (c *client) deleteEphemeral() *request {
	s := c.session
	if len(s.ephemerals) == 0 {
		return nil
	}
	q, created := c.newWrite(jute.OpDelete), s.ephemerals[0]
	q.deletes, s.ephemerals = created.creates, s.ephemerals[1:]
	q.body, q.mayFailWith = &jute.PathVersion{Path: q.deletes, Version: -1}, jute.NoNode
	q.onReply = func(jute.Record) {
		if q.code == jute.NoNode && created.applied != 0 {
			c.report(writeLost, "%s does not find what %s created at %v", q, created, created.applied)
		}
	}
	return q
}

// set writes a register. The version -1 makes that unconditional.
func (c *client) set(path string, version int32) *request {
	q := c.newWrite(jute.OpSetData)
	q.sets = []string{path}
	q.body = &jute.SetDataRequest{Path: path, Data: registerData(path, q.id), Version: version}
	if version >= 0 {
		q.mayFailWith = jute.BadVersion
	}
	q.onReply = func(body jute.Record) {
		if reply, ok := body.(*jute.StatResponse); ok {
			c.onSet(q, path, version, reply.Stat)
		}
	}
	return q
}

func (c *client) onSet(q *request, path string, version int32, stat jute.Stat) {
	if stat.Mzxid != q.zxid || version >= 0 && stat.Version != version+1 {
		c.report(wrongResult, "%s, of version %d, is answered at %v with %+v", q, version, q.zxid, stat)
	}
	c.session.versions[path] = stat.Version
	c.history.changed(path, stat.Mzxid, change{q.id, stat.Version})
}

// multi adds to the journal and sets both registers. If the last part fails, the others must leave no trace.
func (c *client) multi(version int32) *request {
	q := c.create(journal, jute.FlagPersistent)
	q.op, q.sets = jute.OpMulti, []string{register0, register1}
	q.body = &jute.MultiRequest{Ops: []jute.Op{
		{Type: jute.OpCreate, Body: q.body},
		{Type: jute.OpSetData, Body: &jute.SetDataRequest{Path: register0, Data: []byte(q.id), Version: -1}},
		{Type: jute.OpSetData, Body: &jute.SetDataRequest{Path: register1, Data: []byte(q.id), Version: version}},
	}}
	q.onReply = func(body jute.Record) {
		switch results := body.(*jute.MultiResponse).Results; {
		case len(results) == 3 && results[2].Type == jute.OpSetData:
			c.onSet(q, register0, -1, results[1].Stat)
			c.onSet(q, register1, version, results[2].Stat)
		case len(results) == 3 && results[2].Err == jute.BadVersion && version >= 0:
			q.code = jute.BadVersion
		default:
			c.report(wrongResult, "%s returns %+v", q, results)
		}
	}
	return q
}

func (c *client) closeSession() *request {
	c.session.closing = true
	return &request{op: jute.OpCloseSession, onReply: func(jute.Record) { c.abandon() }}
}

func (c *client) get(path string, watched bool) *request {
	q := &request{op: jute.OpGetData, body: &jute.PathWatch{Path: path, Watch: watched}}
	q.onReply = func(body jute.Record) {
		reply := body.(*jute.GetDataResponse)
		c.session.versions[path] = reply.Stat.Version
		c.history.sawRegister(path, reply.Data, reply.Stat)
		c.onRead(q, path, reply.Stat.Mzxid, watched)
	}
	return q
}

func (c *client) list(watched bool) *request {
	q := &request{op: jute.OpGetChildren2, body: &jute.PathWatch{Path: ephemerals, Watch: watched}}
	q.onReply = func(body jute.Record) {
		reply := body.(*jute.GetChildren2Response)
		slices.Sort(reply.Children)
		c.history.changed(ephemerals, reply.Stat.Pzxid, change{fmt.Sprint(reply.Children), reply.Stat.Cversion})
		c.onRead(q, ephemerals, reply.Stat.Pzxid, watched)
	}
	return q
}

// findLastCreate is how a recipe learns the outcome of a create whose reply was lost.
func (c *client) findLastCreate() *request {
	created := c.session.lastCreate
	if created == nil {
		return nil
	}
	q := &request{op: jute.OpExists, body: &jute.PathWatch{Path: created.creates}, mayFailWith: jute.NoNode}
	q.onReply = func(body jute.Record) {
		var czxid jute.Zxid
		if reply, ok := body.(*jute.StatResponse); ok {
			czxid = reply.Stat.Czxid
			c.history.applied(created, czxid)
		}
		c.onRead(q, created.creates, czxid, false)
	}
	return q
}

// onRead records that a read has shown the znode as the transaction lastChange left it.
func (c *client) onRead(q *request, path string, lastChange jute.Zxid, watched bool) {
	if lastChange > q.zxid {
		c.report(wrongResult, "%s is answered at %v, but shows the change %v", q, q.zxid, lastChange)
	}
	c.history.unchanged(path, span{from: lastChange, to: q.zxid, shownBy: q, otherwise: staleRead})
	if watched {
		c.session.watches[watch{path, false}] = q.zxid
	}
}

func (c *client) addWatch() *request {
	q := &request{op: jute.OpAddWatch, body: &jute.AddWatchRequest{Path: register0, Mode: jute.AddPersistent}}
	q.onReply = func(jute.Record) { c.session.watches[watch{register0, true}] = q.zxid }
	return q
}
