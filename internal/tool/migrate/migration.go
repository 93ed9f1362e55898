package migrate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/setting"
	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/printable"
	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/security/jaas"
	"github.com/kalda/kalda/internal/tool/kafkazk"
	"github.com/kalda/kalda/internal/transport"
	"github.com/kalda/kalda/internal/zkclient"
)

// maxListed is the maximum number of problems, and of notes, that one run prints.
const maxListed = 50

type options struct {
	files, secretFromFiles []string
	rollback, dryRun       bool
	controllersOption      string
	dedicated              bool
	overrides              []string
	outputDir              string

	fs        vfs.FS
	network   transport.Network
	jvmFlags  string
	out       io.Writer
	onRefused func(servers []string) // called if ZooKeeper refuses connections
	onWaiting func(cause error)      // called while there is no session for another reason
}

// migration is one run on one host.
type migration struct {
	options
	nodes   []*node          // the nodes on this host, sorted by id
	configs []*config.Server // of those nodes and of --secret-from, for password.encoder.secret
	locks   map[string]io.Closer

	zk           *kafkazk.Client
	originalTree znode.Tree // the znodes as they were read at the start of the run
	state        state
	stateVersion int32 // the version of the znode that holds state; -1 if it does not exist

	problems, notes []string
	steps           []step
	closingAdvice   string // what to do after this run
}

type step struct {
	description string
	run         func(context.Context) error
}

// refuse records a problem that prevents any change. Checking continues, so that one run reports all
// problems.
func (m *migration) refuse(format string, args ...any) {
	m.problems = append(m.problems, fmt.Sprintf(format, args...))
}

// addNote records a message that is printed before the steps, and does not prevent them.
func (m *migration) addNote(format string, args ...any) {
	m.notes = append(m.notes, fmt.Sprintf(format, args...))
}

// addStep appends a step to the plan. format and args describe it as an imperative, such as "write x".
func (m *migration) addStep(run func(context.Context) error, format string, args ...any) {
	m.steps = append(m.steps, step{fmt.Sprintf(format, args...), run})
}

// addFileStep is addStep for a step that changes only local files, and so needs no context.
func (m *migration) addFileStep(run func() error, format string, args ...any) {
	m.addStep(func(context.Context) error { return run() }, format, args...)
}

func run(ctx context.Context, o options) error {
	m := &migration{options: o, locks: map[string]io.Closer{}}
	defer m.close()
	if err := m.plan(ctx); err != nil {
		m.refuse("%v", err)
	}
	if len(m.problems) > 0 {
		return errors.New("refused; nothing was changed.\n" + strings.TrimSuffix(formatList("- ", m.problems), "\n"))
	}
	fmt.Fprint(m.out, formatList("Note: ", m.notes))
	if m.dryRun {
		for _, s := range m.steps {
			fmt.Fprintln(m.out, "Would", s.description)
		}
		fmt.Fprintln(m.out, "The dry run found no problem. Nothing was changed.")
		return nil
	}
	if err := m.lockAll(); err != nil {
		return err
	}
	for i, s := range m.steps {
		fmt.Fprintf(m.out, "[%d/%d] %s\n", i+1, len(m.steps), s.description)
		if err := s.run(ctx); err != nil {
			return fmt.Errorf("cannot %s: %w\nFix the cause and run the same command again", s.description, err)
		}
	}
	fmt.Fprintln(m.out, m.closingAdvice)
	return nil
}

// formatList returns the distinct lines, each with the prefix, up to maxListed of them.
func formatList(prefix string, lines []string) string {
	seen := map[string]bool{} // The nodes of one host often have the same problem.
	lines = slices.DeleteFunc(slices.Clone(lines), func(line string) bool {
		repeated := seen[line]
		seen[line] = true
		return repeated
	})
	var b strings.Builder
	for _, line := range lines[:min(len(lines), maxListed)] {
		b.WriteString(prefix + printable.RedactURLs(line) + "\n")
	}
	if len(lines) > maxListed {
		fmt.Fprintf(&b, "%sand %d more\n", prefix, len(lines)-maxListed)
	}
	return b.String()
}

func (m *migration) close() {
	for _, lock := range m.locks {
		_ = lock.Close() // A lock file has no content to lose.
	}
	if m.zk != nil {
		m.zk.Close()
	}
}

// plan reads the nodes and ZooKeeper, runs all checks and fills m.steps. It changes nothing.
func (m *migration) plan(ctx context.Context) error {
	if err := m.loadNodes(); err != nil {
		return err
	}
	if err := m.readZooKeeper(ctx); err != nil {
		return err
	}
	for _, n := range m.nodes {
		for _, d := range n.dirs {
			if d.props != nil && d.props.ClusterID != "" && d.props.ClusterID != m.state.ClusterID {
				return fmt.Errorf("%s belongs to cluster %s, but ZooKeeper holds cluster %s; check zookeeper.connect",
					d.Path, d.props.ClusterID, m.state.ClusterID)
			}
		}
	}
	// Once a rollback has unfenced ZooKeeper, brokers may run while the last hosts are converted.
	if live := m.originalTree.Children(znode.BrokersPath); len(live) > 0 && (!m.rollback || m.state.Fenced) {
		return fmt.Errorf("brokers are running: %s. Stop them; one that was killed stays registered until its ZooKeeper session expires", strings.Join(live, ", "))
	}
	if m.rollback {
		return m.planToZooKeeper(ctx)
	}
	return m.planToKRaft(ctx)
}

func (m *migration) readZooKeeper(ctx context.Context) error {
	cfg := m.nodes[0].config
	connectString := cfg.String(setting.ZooKeeperConnect)
	security, err := zkclient.LoadSecurity(jaas.SystemProperties(m.jvmFlags), cfg.ZooKeeperSettings(), nil)
	if err != nil {
		return err
	}
	if cfg.Bool(setting.ZooKeeperSetACL) && !security.Authenticates() {
		return errors.New("zookeeper.set.acl is true, so this command needs the brokers' ZooKeeper identity; set KAFKA_OPTS as for a broker")
	}
	m.zk, err = kafkazk.Connect(ctx, connectString, zkclient.Config{
		Network: m.network, Security: security, OnRefused: m.onRefused, OnWaiting: m.onWaiting,
	})
	if err != nil {
		return err
	}
	m.zk.Secure = cfg.Bool(setting.ZooKeeperSetACL)
	// ReadTree reads the top-level znodes, among them the state znode and /controller_epoch, before their
	// descendants. Later writes check the versions of those two, and so fail if another run or a controller was
	// active while the rest of the tree was read.
	if m.originalTree, err = m.zk.ReadTree(ctx,
		append(znode.SecureRoots(), znode.ConsumersPath)...); err != nil {
		return fmt.Errorf("cannot read ZooKeeper: %w", err)
	}
	if _, exists := m.originalTree[znode.ClusterIDPath]; !exists {
		return fmt.Errorf("ZooKeeper holds no Kafka cluster at %s; check the servers and the chroot", connectString)
	}
	return m.loadState()
}
