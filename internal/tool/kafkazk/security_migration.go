package kafkazk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/format/znode"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/opt"
	"github.com/kalda/kalda/internal/tool/startscript"
	"github.com/kalda/kalda/internal/zkclient"
)

// SecurityMigration runs zookeeper-security-migration. It gives a cluster's existing znodes the ACLs that
// they would have been created with if zookeeper.set.acl had been true ("secure") or false ("unsecure").
func SecurityMigration(env *cli.Env, args []string) int {
	spec := &opt.Spec{About: "Sets the ZooKeeper ACLs of a Kafka cluster's znodes.", Flags: []opt.Flag{
		opt.Value("zookeeper.acl", "secure|unsecure",
			"REQUIRED: with secure, only the identity that this tool authenticates as may change the znodes, or read those that hold credentials. With unsecure, everyone may."),
		opt.Value("zookeeper.connect", "host:port,...[/chroot]", "The ZooKeeper servers to connect to (default: localhost:2181)."),
		opt.Value("zookeeper.session.timeout", "ms", "The ZooKeeper session timeout (default: 30000)."),
		opt.Value("zookeeper.connection.timeout", "ms", "How long to wait for a connection (default: 30000)."),
		{Name: "enable.path.check", Help: "Change nothing if one of Kafka's top-level znodes is missing."},
		TLSFlag(),
	}}
	o, exitCode := env.ParseArgs(spec, args)
	if o == nil {
		return exitCode
	}
	if mode := o.ValueOr("zookeeper.acl", ""); mode != "secure" && mode != "unsecure" {
		return env.PrintUsageError(spec, "--zookeeper.acl must be secure or unsecure")
	}
	if err := migrateACLs(context.Background(), env, o); err != nil {
		fmt.Fprintln(env.Err, "ERROR:", err)
		return 1
	}
	return 0
}

func migrateACLs(ctx context.Context, env *cli.Env, o *opt.Options) error {
	sessionMs, sessionErr := o.Int("zookeeper.session.timeout", 30000)
	connectMs, connectErr := o.Int("zookeeper.connection.timeout", 30000)
	jvm, err := startscript.KafkaTool.Read(env.Getenv)
	if err != nil {
		return err
	}
	security, err := zkclient.LoadToolSecurity(jvm.Flags(), o.ValueOr("zk-tls-config-file", ""))
	if err := cmp.Or(sessionErr, connectErr, err); err != nil {
		return err
	}
	if !security.Authenticates() {
		return errors.New("this tool requires a ZooKeeper identity: set -Djava.security.auth.login.config in KAFKA_OPTS to a JAAS file with a Client section, or configure a key store in --zk-tls-config-file")
	}
	connectCtx, cancel := context.WithTimeout(ctx, time.Duration(connectMs)*time.Millisecond)
	defer cancel()
	c, err := Connect(connectCtx, o.ValueOr("zookeeper.connect", "localhost:2181"),
		zkclient.Config{Security: security, SessionTimeout: time.Duration(sessionMs) * time.Millisecond})
	if err != nil {
		return err
	}
	defer c.Close()
	tree, err := c.ReadTree(ctx, znode.SecureRoots()...)
	if err != nil {
		return err
	}
	// Of the missing top-level znodes, report only those that every broker creates when it starts. A healthy
	// cluster may lack the other top-level znodes, which exist only with an authorizer, with delegation tokens
	// or while a broker runs, for example.
	missing := slices.DeleteFunc(znode.SecureRoots(), func(root string) bool {
		_, exists := tree[root]
		return exists || !slices.Contains(znode.BrokerStartupPaths(), root)
	})
	if len(missing) > 0 {
		fmt.Fprintf(env.Out, "Warning: The following secure root paths do not exist in ZooKeeper: %s\n"+
			"That might be due to an incorrect chroot is specified when executing the command.\n",
			strings.Join(missing, ","))
		if o.Has("enable.path.check") {
			return errors.New("nothing was changed, because root znodes are missing and --enable.path.check is set")
		}
	}
	for _, zpath := range append([]string{"/"}, tree.Paths()...) {
		acl := znode.DefaultACL(zpath, o.ValueOr("zookeeper.acl", "") == "secure")
		_, err := c.SetACL(ctx, zpath, acl, zkclient.AnyVersion)
		if err != nil && (zpath == "/" || !IsMissing(err)) {
			return err
		}
	}
	return nil
}
