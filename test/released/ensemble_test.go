//go:build long

package released

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"path"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/kalda/kalda/embed"
)

const sessionTimeout = time.Hour

var ensembleRoots = []string{"/snapshot", "/log"}

func startEnsemble(t *testing.T, dir string, options ...embed.Option) *embed.Cluster {
	return embed.ZooKeeper(t, append(options, embed.Nodes(3), embed.Dir(dir),
		embed.Set("preAllocSize", "4"), embed.Set("znode.container.checkIntervalMs", "50"))...)
}

func dialZooKeeper(t *testing.T, addr string, dial zk.Dialer) *zk.Conn {
	t.Helper()
	conn, _, err := zk.Connect([]string{addr}, sessionTimeout, zk.WithDialer(dial),
		zk.WithLogger(log.New(io.Discard, "", 0)))
	check(t, err)
	t.Cleanup(conn.Close)
	return conn
}

// connectAsAlice returns a session that may read every znode of the recorded tree.
func connectAsAlice(t *testing.T, addr string) *zk.Conn {
	t.Helper()
	conn := dialZooKeeper(t, addr, net.DialTimeout)
	eventually(t, func() error { return conn.AddAuth("digest", []byte("alice:secret")) })
	return conn
}

func create(t *testing.T, conn *zk.Conn, name string, flags int32, acl []zk.ACL) string {
	t.Helper()
	created, err := conn.Create(name, []byte("data of "+name), flags, acl)
	check(t, err)
	return created
}

// connectResponseSize covers the length, protocol version, timeout, session id and password of the answer
// to a connect request.
const connectResponseSize = 4 + 4 + 4 + 8 + 4 + 16

// recordingConn keeps the connect response, since the client library does not reveal a session's password.
type recordingConn struct {
	net.Conn
	response *[]byte
}

func (c recordingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if wanted := connectResponseSize - len(*c.response); wanted > 0 {
		*c.response = append(*c.response, p[:min(n, wanted)]...)
	}
	return n, err
}

// resumeSession connects with the id and password of an earlier connect response.
func resumeSession(addr string, earlier []byte) error {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(waitLimit))
	// A request is a response with the last zxid that the client saw after the protocol version.
	body := slices.Concat(earlier[4:8], make([]byte, 8), earlier[8:])
	if _, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)); err != nil {
		return err
	}
	response := make([]byte, connectResponseSize)
	if _, err := io.ReadFull(conn, response); err != nil {
		return err
	}
	if !slices.Equal(response[8:], earlier[8:]) {
		return fmt.Errorf("the session was not resumed: got %x, want %x", response[8:], earlier[8:])
	}
	return nil
}

// recordEnsemble writes two equal trees, each with an open session: /snapshot, which a snapshot holds, and
// /log, which only the transaction log holds.
func recordEnsemble(t *testing.T) {
	dir, open := t.TempDir(), zk.WorldACL(zk.PermAll)
	for i, root := range ensembleRoots {
		ensemble := startEnsemble(t, dir, embed.Set("snapCount", []string{"30", "100000"}[i]))
		var response []byte
		conn := dialZooKeeper(t, ensemble.Addrs()[0], func(network, addr string, timeout time.Duration) (net.Conn, error) {
			conn, err := net.DialTimeout(network, addr, timeout)
			return recordingConn{conn, &response}, err
		})
		create(t, conn, root, 0, open)
		create(t, conn, root+"/queue", 0, open)
		for range 4 {
			create(t, conn, root+"/queue/item-", zk.FlagSequence, open)
		}
		check(t, conn.Delete(root+"/queue/item-0000000003", 0))
		_, err := conn.CreateContainer(root+"/container", nil, zk.FlagContainer, open)
		check(t, err)
		create(t, conn, root+"/container/child", 0, open)
		create(t, conn, root+"/guarded", 0, zk.DigestACL(zk.PermAll, "alice", "secret"))
		create(t, conn, root+"/ephemeral", zk.FlagEphemeral, open)
		for version := range int32(40) { // With snapCount=30, a snapshot falls among these.
			_, err := conn.Set(root, fmt.Append(nil, "change ", version), version)
			check(t, err)
		}
		time.Sleep(time.Second) // for the snapshots
		contents, err := describeTree(connectAsAlice(t, ensemble.Addrs()[0]), "/")
		check(t, err)
		recordList(t, "ensemble.txt", contents)
		check(t, ensemble.Close())
		check(t, os.WriteFile(filepath.Join(dir, root+".connect-response"), response, 0o600))
	}
	recordFolder(t, "ensemble.zip", dir)
}

// requireSessions checks that the recorded sessions can be resumed on a server.
func requireSessions(t *testing.T, dir, addr string) {
	t.Helper()
	for _, root := range ensembleRoots {
		response, err := os.ReadFile(filepath.Join(dir, root+".connect-response"))
		check(t, err)
		eventually(t, func() error { return resumeSession(addr, response) })
	}
}

// describeTree lists the znodes below a parent, each with its data, ACL and Stat.
func describeTree(conn *zk.Conn, parent string) (facts []string, err error) {
	children, _, err := conn.Children(parent)
	for _, child := range children {
		name := path.Join(parent, child)
		if name == "/zookeeper" { // It holds the ports of this run.
			continue
		}
		data, stat, dataErr := conn.Get(name)
		acl, _, aclErr := conn.GetACL(name)
		below, belowErr := describeTree(conn, name)
		facts = append(append(facts, fmt.Sprintf("%s %q %v %+v", name, data, acl, stat)), below...)
		err = errors.Join(err, dataErr, aclErr, belowErr)
	}
	return facts, err
}

// awaitTree checks the tree on every server.
func awaitTree(t *testing.T, ensemble *embed.Cluster, recorded []string, added map[string]int) {
	t.Helper()
	for _, addr := range ensemble.Addrs() {
		conn := connectAsAlice(t, addr)
		awaitContents(t, recorded, added, func() ([]string, error) { return describeTree(conn, "/") })
		conn.Close()
	}
}

func TestEnsembleFolders(t *testing.T) {
	t.Parallel()
	forEachRelease(t, testEnsembleFolders)
}

func testEnsembleFolders(t *testing.T, r release) {
	if *recording {
		recordEnsemble(t)
	}
	dir, recorded := r.unpack(t, "ensemble.zip"), r.list(t, "ensemble.txt")
	for id := 1; id <= 3; id++ {
		data := fmt.Sprintf("zookeeper/zookeeper-%d/version-2/", id)
		requireFiles(t, dir, data+"snapshot.1*", data+"log.1*")
	}
	ensemble := startEnsemble(t, dir)
	awaitTree(t, ensemble, recorded, nil)
	requireSessions(t, dir, ensemble.Addrs()[1])

	create(t, connectAsAlice(t, ensemble.Addrs()[0]), "/added", 0, zk.WorldACL(zk.PermAll))
	check(t, ensemble.Stop(t.Context()))
	ctx, cancel := context.WithTimeout(t.Context(), waitLimit)
	defer cancel()
	check(t, ensemble.Start(ctx))
	awaitTree(t, ensemble, recorded, map[string]int{`/added "data of /added"`: 1})
	requireSessions(t, dir, ensemble.Addrs()[2])

	// The remaining checks change the recorded znodes.
	stranger := dialZooKeeper(t, ensemble.Addrs()[0], net.DialTimeout)
	for _, root := range ensembleRoots {
		if _, _, err := stranger.Get(root + "/guarded"); !errors.Is(err, zk.ErrNoAuth) {
			t.Errorf("reading %s/guarded without a password: %v", root, err)
		}
		name := create(t, stranger, root+"/queue/item-", zk.FlagSequence, zk.WorldACL(zk.PermAll))
		if want := root + "/queue/item-0000000004"; name != want {
			t.Errorf("the next sequential znode is %s, want %s", name, want)
		}
		check(t, stranger.Delete(root+"/container/child", 0))
		eventually(t, func() error {
			if exists, _, err := stranger.Exists(root + "/container"); exists || err != nil {
				return errors.Join(fmt.Errorf("the empty container in %s was not removed", root), err)
			}
			return nil
		})
	}
}
