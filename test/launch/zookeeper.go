package launch

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// ZooKeeper is one server, standalone or a member of an ensemble. Its fields may change while it is stopped.
type ZooKeeper struct {
	*Process
	Kind   string // Kalda, Apache or Previous
	Binary string // for Kalda; empty for that of the Env
	JVM    string // for Apache
	Flags  string // system properties (-Dkey=value), for either kind

	ID                                   int    // 0 for a standalone server
	Role                                 string // participant or observer
	Host                                 string // for clients; the members meet on 127.0.0.1
	ClientPort, QuorumPort, ElectionPort int
	Data, ConfigFile                     string
}

// NewZooKeeper describes a server on 127.0.0.1 and reserves its ports. It still has to be configured.
func (e *Env) NewZooKeeper(name, kind string, id int) *ZooKeeper {
	p := e.NewProcess(name)
	return &ZooKeeper{
		Process: p, Kind: kind, JVM: "-Xmx256m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC", ID: id, Role: "participant",
		Host: "127.0.0.1", ClientPort: e.Port(), QuorumPort: e.Port(), ElectionPort: e.Port(),
		Data: filepath.Join(p.Dir, "data"), ConfigFile: filepath.Join(p.Dir, "zoo.cfg"),
	}
}

// Address returns the address for clients.
func (z *ZooKeeper) Address() string { return fmt.Sprint(z.Host, ":", z.ClientPort) }

// MemberLine returns the line that lists this server in the zoo.cfg of an ensemble.
func (z *ZooKeeper) MemberLine() string {
	return fmt.Sprintf("server.%d=127.0.0.1:%d:%d:%s;%s", z.ID, z.QuorumPort, z.ElectionPort, z.Role, z.Address())
}

// Configure writes zoo.cfg, and myid for a member. The settings may override anything. For a member they must
// include the ensemble's member lines.
func (z *ZooKeeper) Configure(settings ...string) error {
	lines := []string{
		"tickTime=2000", "initLimit=10", "syncLimit=5", "dataDir=" + z.Data, "maxClientCnxns=0",
		"4lw.commands.whitelist=*", "admin.enableServer=false",
	}
	err := os.MkdirAll(z.Data, 0o755)
	if z.ID == 0 {
		lines = append(lines, "clientPortAddress="+z.Host, fmt.Sprint("clientPort=", z.ClientPort))
	} else {
		err = errors.Join(err, os.WriteFile(filepath.Join(z.Data, "myid"), fmt.Appendln(nil, z.ID), 0o644))
	}
	text := strings.Join(slices.Concat(lines, settings), "\n") + "\n"
	return errors.Join(err, os.WriteFile(z.ConfigFile, []byte(text), 0o600))
}

// Launch starts the server and does not wait. A member does not serve before a majority runs.
func (z *ZooKeeper) Launch() error {
	if z.Kind == Kalda {
		return z.Spawn([]string{"SERVER_JVMFLAGS=" + z.Flags}, cmp.Or(z.Binary, z.Env.Kalda), "zookeeper", z.ConfigFile)
	}
	if z.Kind == Previous {
		_, binary, err := z.Env.Release(PreviousRelease)
		if err != nil {
			return err
		}
		return z.Spawn([]string{"SERVER_JVMFLAGS=" + z.Flags}, binary, "zookeeper", z.ConfigFile)
	}
	libs, err := z.Env.Jars("zookeeper")
	if err != nil {
		return err
	}
	env := []string{"LIBS=" + libs, "HEAP=" + z.JVM + " " + z.Flags}
	return z.Spawn(env, z.Env.ApacheScript(), "zookeeper", z.ConfigFile)
}

// Start starts the server and waits until it serves clients. Apache's listens before it has loaded its data.
func (z *ZooKeeper) Start() error {
	if err := z.Launch(); err != nil {
		return err
	}
	return z.Await(func() error {
		if answer, err := z.Word("srvr"); !strings.Contains(answer, "Mode: ") {
			return errors.Join(fmt.Errorf("%s does not serve: %q", z.Name, answer), err)
		}
		return nil
	})
}

// Word returns the answer to a four-letter word.
func (z *ZooKeeper) Word(word string) (string, error) {
	conn, err := net.DialTimeout("tcp", z.Address(), 10*time.Second)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(30 * time.Second))
	_, _ = io.WriteString(conn, word) // If this fails, so does the read.
	answer, err := io.ReadAll(conn)
	return string(answer), err
}
