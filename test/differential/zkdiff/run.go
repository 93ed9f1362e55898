package zkdiff

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
)

// clientCount is the number of clients of each server.
const clientCount = 3

// run is one sequence of requests, sent to all servers at the same time.
type run struct {
	r       generator
	servers []*server
	clients [clientCount][]*client // each with a session at every server
	xid     int32
	recent  []string // the latest requests
}

func start(seed uint64, addrs ...string) (*run, error) {
	u := &run{r: generator{rand.New(rand.NewPCG(seed, 5))}}
	for _, addr := range addrs {
		u.servers = append(u.servers, &server{addr: addr, began: time.Now().Add(-time.Second).UnixMilli()})
	}
	for i := range u.clients {
		u.clients[i] = make([]*client, len(addrs))
		if err := u.connect(i, false); err != nil {
			u.end()
			return nil, err
		}
	}
	return u, nil
}

func (u *run) end() {
	for _, at := range u.clients {
		for _, c := range at {
			if c != nil {
				_ = c.conn.Close()
			}
		}
	}
}

// Run sends the same requests to two servers for a number of steps. Its error shows the first difference.
func Run(first, second string, seed uint64, steps int) error {
	u, err := start(seed, first, second)
	if err != nil {
		return err
	}
	defer u.end()
	for n := range steps {
		heard, err := u.step()
		if err != nil {
			return fmt.Errorf("seed %d, step %d: %w", seed, n, err)
		}
		a, b := withoutExtraEvents(heard[0], heard[1]), withoutExtraEvents(heard[1], heard[0])
		if !slices.Equal(a, b) {
			return fmt.Errorf("seed %d, step %d: %s answers\n    %s\nand %s\n    %s\nafter\n  %s", seed, n, first,
				strings.Join(a, "\n    "), second, strings.Join(b, "\n    "), u.recentRequests())
		}
	}
	return nil
}

// Play sends the requests to one server. After each step, the function gets what all clients received, and
// may end the run with an error.
func Play(addr string, seed uint64, steps int, each func(n int, heard []string) error) error {
	u, err := start(seed, addr)
	if err != nil {
		return err
	}
	defer u.end()
	for n := range steps {
		heard, err := u.step()
		if err == nil {
			err = each(n, heard[0])
		}
		if err != nil {
			return fmt.Errorf("step %d: %w\nafter\n  %s", n, err, u.recentRequests())
		}
	}
	return nil
}

// recentRequests lists the requests that led to the current step.
func (u *run) recentRequests() string { return strings.Join(u.recent, "\n  ") }

// connect gives a client new connections. With back, it resumes its sessions.
func (u *run) connect(i int, back bool) error {
	for k, s := range u.servers {
		old := u.clients[i][k]
		if old != nil {
			_ = old.conn.Close()
		}
		if !back {
			old = nil
		}
		c, err := s.connect(old)
		if err != nil {
			return err
		}
		u.clients[i][k] = c
	}
	return nil
}

// step has one client send one or several requests, and returns what all clients receive from each server.
func (u *run) step() ([][]string, error) {
	who := u.r.IntN(clientCount)
	if u.r.one(80) {
		u.remember(who, "comes back to its session")
		if err := u.connect(who, true); err != nil {
			return nil, err
		}
		return u.receiveAll(who, nil)
	}
	ops := map[int32]jute.OpCode{}
	many := 1
	if u.r.one(6) {
		many = 1 + u.r.IntN(8)
	}
	var frames [][]byte
	for range many {
		op, body := u.r.any()
		if u.r.one(150) {
			op, body = jute.OpCloseSession, nil
		}
		if (op == jute.OpAuth || op == jute.OpCheck) && len(frames) > 0 {
			break // Java may answer it before or after the requests in progress.
		}
		u.xid++
		ops[u.xid] = op
		frames = append(frames, u.frame(who, op, body))
		if op == jute.OpCheck || op == jute.OpAuth || op == jute.OpCloseSession {
			break // It may be the last that is answered, and Java may or may not have begun later ones.
		}
	}
	for _, c := range u.clients[who] {
		for _, b := range frames {
			c.conn.Send(b, patience)
		}
	}
	return u.receiveAll(who, ops)
}

// frame encodes a request, and sometimes truncates it.
func (u *run) frame(who int, op jute.OpCode, body jute.Record) []byte {
	b := (&jute.RequestHeader{Xid: u.xid, Type: op}).Append(nil)
	if body != nil {
		b = body.Append(b)
	}
	text := fmt.Sprintf("%d %v %s", u.xid, op, shown(body))
	// For an unreadable multi, Java uses a zxid and disconnects the client. For an unreadable single write, it
	// does neither.
	if u.r.one(60) && len(b) > jute.RequestHeaderSize && op != jute.OpMulti {
		b = b[:jute.RequestHeaderSize+u.r.IntN(len(b)-jute.RequestHeaderSize)]
		text += fmt.Sprintf(", cut to %d bytes", len(b))
	}
	u.remember(who, text)
	return jute.AppendBuffer(nil, b)
}

func shown(body jute.Record) string {
	if m, ok := body.(*jute.MultiRequest); ok {
		var b strings.Builder
		for _, o := range m.Ops {
			fmt.Fprintf(&b, "\n      %v %+v", o.Type, o.Body)
		}
		return b.String()
	}
	return fmt.Sprintf("%+v", body)
}

func (u *run) remember(who int, what string) {
	u.recent = append(u.recent, fmt.Sprintf("client %d: %s", who, what))
	if len(u.recent) > 40 {
		u.recent = slices.Delete(u.recent, 0, 1)
	}
}

// receiveAll reads the sender's connection first. Once that has its replies, the others have their
// notifications.
func (u *run) receiveAll(who int, ops map[int32]jute.OpCode) ([][]string, error) {
	asked := slices.Collect(maps.Values(ops))
	out := make([][]string, len(u.servers))
	for n := range clientCount {
		i := (who + n) % clientCount
		leaves := n == 0 && (slices.Contains(asked, jute.OpCloseSession) || slices.Contains(asked, jute.OpCheck))
		open := true
		for k, c := range u.clients[i] {
			all, ok := c.readUntilPing(ops, leaves)
			open = open && ok
			if slices.Contains(asked, jute.OpCloseSession) {
				slices.Sort(all) // A session's ephemerals are deleted in any order.
			}
			for _, line := range all {
				out[k] = append(out[k], fmt.Sprintf("%d: %s", i, line))
			}
		}
		if !open {
			if err := u.connect(i, false); err != nil {
				return nil, err
			}
		}
	}
	return out, nil
}

// withoutExtraEvents drops the events that only one server sends to a client that restores its watches.
// Java's also reports nodes that the client may not read.
func withoutExtraEvents(heard, other []string) []string {
	return slices.DeleteFunc(slices.Clone(heard), func(s string) bool {
		return strings.Contains(s, ": xid -1 zxid 0xffffffffffffffff ") && !slices.Contains(other, s)
	})
}
