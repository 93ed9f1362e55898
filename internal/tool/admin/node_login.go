package admin

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/config/schema"
	"github.com/kalda/kalda/internal/format/textfile"
	"github.com/kalda/kalda/internal/peer"
	"github.com/kalda/kalda/internal/query/kafkaquery"
	"github.com/kalda/kalda/internal/security/jaas"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
	"github.com/kalda/kalda/internal/tool/startscript"
)

// loginProbeTimeout bounds the test of one login at one address.
const loginProbeTimeout = 5 * time.Second

// clientOfNode turns a node's configuration into a client's. Unless the file sets security.protocol, that is
// the node's own login, if the bootstrap server accepts it. Otherwise it is the client's keys in the file, as
// with Apache's tool: a secured node may still be added through a plaintext listener.
func clientOfNode(env *cli.Env, o *opt.Options, node kclient.Props) kclient.Props {
	schema.LocateStores(o.ValueOr("command-config", ""), node)
	if node["security.protocol"] != "" {
		return onlyClientKeys(node)
	}
	file := jaasFile(env)
	controllerListener, _, _ := strings.Cut(node["controller.listener.names"], ",")
	logins := []kclient.Props{loginOn(node, file, controllerListener, "sasl.mechanism.controller.protocol")}
	if !o.Has("bootstrap-controller") {
		listener := node.Get("inter.broker.listener.name", node.Get("security.inter.broker.protocol", "PLAINTEXT"))
		logins = []kclient.Props{loginOn(node, file, listener, "sasl.mechanism.inter.broker.protocol"), logins[0]}
	}
	bootstrap := o.ValueOr("bootstrap-server", o.ValueOr("bootstrap-controller", ""))
	var refusal error
	for _, login := range logins {
		if login == nil {
			continue
		}
		refusal = tryLogin(env, login, bootstrap)
		if refusal == nil {
			return login
		}
	}
	if refusal != nil {
		fmt.Fprintf(env.Err, "WARN The node's own login does not work at %s (%v). Trying plaintext. "+
			"On a secured cluster, use --bootstrap-controller.\n", bootstrap, refusal)
	}
	return onlyClientKeys(node)
}

// jaasFile returns the file that KAFKA_OPTS names, or nil. A login that needs it reports its errors.
func jaasFile(env *cli.Env) jaas.File {
	jvm, err := startscript.KafkaTool.Read(env.Getenv)
	if err != nil {
		return nil
	}
	file, _ := jaas.FromProperties(jvm.Properties())
	return file
}

// loginOn returns the settings with which a node calls a listener of its peers, or nil for plaintext.
func loginOn(node kclient.Props, file jaas.File, listener, mechanismKey string) kclient.Props {
	listener = strings.ToUpper(strings.TrimSpace(listener))
	protocol := listener
	for _, entry := range textfile.SplitList(strings.ToUpper(node["listener.security.protocol.map"])) {
		if name, value, _ := strings.Cut(entry, ":"); strings.TrimSpace(name) == listener {
			protocol = strings.TrimSpace(value)
		}
	}
	if protocol != "SSL" && protocol != "SASL_SSL" && protocol != "SASL_PLAINTEXT" {
		return nil
	}
	mechanism := strings.TrimSpace(node.Get(mechanismKey, "GSSAPI"))
	onListener := "listener.name." + strings.ToLower(listener) + "."
	login := maps.Clone(node)
	for _, prefix := range []string{onListener, onListener + strings.ToLower(mechanism) + "."} {
		for key, value := range node {
			if name, ok := strings.CutPrefix(key, prefix); ok {
				login[name] = value
			}
		}
	}
	for _, section := range []string{strings.ToLower(listener) + ".KafkaServer", "KafkaServer"} {
		if modules := file[section]; len(modules) > 0 && login["sasl.jaas.config"] == "" {
			login["sasl.jaas.config"] = jaas.FormatInline(modules)
		}
	}
	login["security.protocol"], login["sasl.mechanism"] = protocol, mechanism
	return onlyClientKeys(login)
}

func onlyClientKeys(p kclient.Props) kclient.Props {
	p = maps.Clone(p)
	maps.DeleteFunc(p, func(key, _ string) bool { return !kclient.Admin.HasKey(key) })
	return p
}

// tryLogin returns nil if one of the servers responds to a request that needs a login.
func tryLogin(env *cli.Env, login kclient.Props, bootstrap string) error {
	security, err := kclient.LoadSecurity(env, login)
	if err != nil {
		return err
	}
	servers, err := kclient.ParseBootstrapServers(bootstrap)
	for _, addr := range servers {
		ctx, cancel := context.WithTimeout(context.Background(), loginProbeTimeout)
		client := peer.New(peer.Config{Addr: peer.FixedAddr(addr), Network: security, ClientID: "kalda"})
		_, err = client.Call(ctx, kafkaquery.QuorumRequest())
		client.Close()
		cancel()
		if err == nil {
			break
		}
	}
	return err
}
