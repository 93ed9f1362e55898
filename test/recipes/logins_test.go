//go:build processes

package recipes_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/kalda/kalda/internal/security/jaas"
	"github.com/kalda/kalda/internal/security/kerberos"
	"github.com/kalda/kalda/internal/security/kerberos/kdctest"
	"github.com/kalda/kalda/internal/security/zkauth"
	"github.com/kalda/kalda/recipes"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
	"github.com/kalda/kalda/test/zookeeper"
)

const (
	saslProvider = "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider"
	digestLogins = "Server { " + zkauth.DigestLoginModule + ` required user_app="secret"; };` +
		"Client { " + zkauth.DigestLoginModule + ` required username="app" password="secret"; };`
)

// loginFlags writes a JAAS file. Apache's FIPS mode, which is its default, forbids DIGEST-MD5.
func loginFlags(t *testing.T, text string) string {
	file := filepath.Join(t.TempDir(), "jaas.conf")
	suite.Must(t, os.WriteFile(file, []byte(text), 0o600))
	return "-Dzookeeper.fips-mode=false -D" + jaas.ConfigProperty + "=" + file
}

// runCounter runs examples/counter for the first time on some ensemble.
func runCounter(t *testing.T, env *launch.Env, variables []string, args ...string) {
	t.Helper()
	out, err := env.Output(env.Root, variables, append([]string{"go", "run", "./examples/counter"}, args...)...)
	if err != nil || !strings.Contains(out, "runs: 1") {
		t.Errorf("counter %q: %s %v", args, out, err)
	}
}

// checkKerberos logs in with a keytab and with a ticket cache, at a server that admits nobody else.
func checkKerberos(t *testing.T, kind string) {
	const service = "zookeeper/ensemble"
	kdc, e := kdctest.Start(t), zookeeper.NewStandalone(t, kind)
	e[0].Flags = loginFlags(t, "Server { "+kdc.ModuleText(service)+" };") + " -D" + kerberos.ConfigProperty + "=" + kdc.Config
	suite.Must(t, e[0].Configure(saslProvider, "enforce.auth.enabled=true", "enforce.auth.schemes=sasl"), e[0].Start())
	servers := e[0].Address() + "/shop"
	runCounter(t, e[0].Env, []string{"KRB5_CONFIG=" + kdc.Config},
		"-servers", servers, "-user", "shop", "-keytab", kdc.Keytab("shop"), "-service", service)

	ctx, cancel := context.WithTimeout(t.Context(), zookeeper.WaitLimit)
	defer cancel()
	config := recipes.Config{Servers: []string{servers}}
	if _, err := recipes.Connect(ctx, config); !errors.Is(err, zk.ErrAuthFailed) {
		t.Errorf("without a login: %v", err)
	}
	config.SASL = recipes.Kerberos{TicketCache: kdc.TicketCache("ann"), ConfigFile: kdc.Config, Service: service}
	client, err := recipes.Connect(ctx, config)
	suite.Must(t, err)
	defer client.Close()
	if count, err := client.Count(ctx, "/runs"); count != 1 {
		t.Errorf("the counter is %d: %v", count, err)
	}
}

// checkEnsembleOfInit logs in with a client certificate from kalda init.
func checkEnsembleOfInit(t *testing.T) {
	env, dir := suite.New(t), filepath.Join(t.TempDir(), "ensemble")
	port := env.Port()
	suite.Must(t, env.Run("", nil, env.Kalda, "init", dir, "--zookeeper", "--nodes", "localhost",
		"--override", fmt.Sprint("secureClientPort=", port), "--override", fmt.Sprint("kalda.http.listener=localhost:", env.Port())))
	suite.Must(t, env.Run("", nil, env.Kalda, "init", dir, "--client", "shop"))
	data := dir + "/data/localhost/zookeeper"
	suite.Must(t, os.MkdirAll(data, 0o700), os.Link(dir+"/localhost/myid", data+"/myid"))
	server := env.NewProcess("server")
	suite.Must(t, server.Spawn(nil, env.Kalda, "zookeeper", dir+"/localhost/zoo.cfg"))
	runCounter(t, env.Env, nil, "-servers", fmt.Sprint("localhost:", port, "/shop"), "-ca", dir+"/ca.crt", "-cert", dir+"/clients/shop.pem")
	suite.Must(t, server.Stop(syscall.SIGTERM))
}
