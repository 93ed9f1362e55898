// Package standin runs a Kubernetes cluster in the private namespaces of package engine.
//
// etcd, the API server with its admission and RBAC, the controllers and the scheduler are Kubernetes' own.
// A kubelet would change settings of the whole machine, so this package stands in for it, and for DNS,
// kube-proxy and a storage driver. It knows only what the chart uses, and enforces no NetworkPolicy.
package standin

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/security/certs/certtest"
	"github.com/kalda/kalda/test/containers/engine"
	"github.com/kalda/kalda/test/kubernetes/kubeapi"
	"github.com/kalda/kalda/test/suite"
)

const (
	machines       = 6
	machineNetwork = "10.77.0.0/24"
	serviceNetwork = "10.78.0.0/24"
	podNetwork     = "10.79.0.0/16"
	gateway        = "10.79.0.1" // where pods reach the API server and DNS
	kubeletPort    = 10250
)

type fields = kubeapi.Fields

type cluster struct {
	env       *suite.Env
	engine    *engine.Engine
	api       *kubeapi.Client
	authority string // the file with the certificate that has signed keyPair
	keyPair   string

	pods     map[string]*pod // by UID; only the watch of pods uses it
	podCount int
}

// Start starts a cluster whose DNS servers cache their answers for the given time, and returns its kubeconfig.
// The cluster ends with the engine's namespaces.
func Start(e *suite.Env, d *engine.Engine, dnsCache time.Duration) (kubeconfig string) {
	if !d.Private() {
		e.T.Fatal("the stand-ins change the network, so they need a private engine; use -kubeconfig, not -docker")
	}
	ca := certtest.NewCA(e.T)
	c := &cluster{
		env: e, engine: d, pods: map[string]*pod{},
		authority: ca.TrustStore().Path, keyPair: ca.Issue("kubernetes", gateway).Path,
	}
	_, err := d.Docker("network", "create", "--subnet", podNetwork, "--gateway", gateway, "pods")
	suite.Must(e.T, err)
	for _, network := range []string{machineNetwork, serviceNetwork} {
		suite.Must(e.T, e.Run("", nil, "ip", "route", "add", "local", network, "dev", "lo"))
	}
	kubeconfig = c.startControlPlane()
	for i := range machines {
		suite.Must(e.T, c.addMachine(i+1))
	}
	routes := newServices()
	for _, task := range []func() error{
		func() error { return kubeapi.Watch(c.api, "/api/v1/pods", c.podChanged) },
		func() error { return kubeapi.Watch(c.api, "/api/v1/secrets", c.secretChanged) },
		func() error { return kubeapi.Watch(c.api, "/api/v1/persistentvolumeclaims", c.claimChanged) },
		func() error { return kubeapi.Watch(c.api, "/api/v1/services", routes.serviceChanged) },
		func() error {
			return kubeapi.Watch(c.api, "/apis/discovery.k8s.io/v1/endpointslices", routes.sliceChanged)
		},
		func() error { return serveDNS(routes.lookUp, dnsCache) },
		c.serveLogs,
	} {
		go func() { report(task()) }()
	}
	return kubeconfig
}

// report logs a failure of a stand-in. If it matters, the test notices its effect.
func report(err error) {
	if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) { // The watches end in that way with the test.
		fmt.Fprintln(os.Stderr, "stand-in:", err)
	}
}

const kubeconfigText = `apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: test}}]
clusters: [{name: test, cluster: {server: "https://%s:6443", certificate-authority: %q}}]
users: [{name: test, user: {token: %q}}]
`

func (c *cluster) startControlPlane() (kubeconfig string) {
	e, token := c.env, rand.Text()
	kubeconfig, tokens := filepath.Join(e.Work, "kubeconfig"), filepath.Join(e.Work, "tokens")
	suite.Must(e.T,
		os.WriteFile(tokens, []byte(token+",admin,admin,system:masters\n"), 0o600),
		os.WriteFile(kubeconfig, fmt.Appendf(nil, kubeconfigText, gateway, c.authority, token), 0o600))
	spawn := func(args ...string) {
		suite.Must(e.T, e.NewProcess(args[0]).Spawn([]string{"GOGC=300", "GOMAXPROCS=1"}, args...))
	}
	spawn("etcd", "--data-dir", filepath.Join(e.Work, "etcd-data"), "--unsafe-no-fsync")
	spawn("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379",
		"--bind-address="+gateway, "--advertise-address="+gateway, "--service-cluster-ip-range="+serviceNetwork,
		"--tls-cert-file="+c.keyPair, "--tls-private-key-file="+c.keyPair,
		"--token-auth-file="+tokens, "--authorization-mode=RBAC", "--service-account-issuer=test",
		"--service-account-key-file="+c.keyPair, "--service-account-signing-key-file="+c.keyPair,
		"--disable-admission-plugins=TaintNodesByCondition", "--enable-priority-and-fairness=false")
	var err error
	c.api, err = kubeapi.Connect(e.Env, kubeconfig)
	suite.Must(e.T, err)
	spawn("kube-scheduler", "--kubeconfig="+kubeconfig, "--leader-elect=false", "--secure-port=0")
	spawn("kube-controller-manager", "--kubeconfig="+kubeconfig, "--leader-elect=false", "--secure-port=0",
		"--controllers=statefulset,job,endpointslice,serviceaccount,garbagecollector,namespace,disruption,persistentvolume-binder,pvc-protection")
	return kubeconfig
}

func machineIP(name string) string { return "10.77.0." + strings.TrimPrefix(name, "machine-") }

func (c *cluster) addMachine(number int) error {
	name := fmt.Sprint("machine-", number)
	return c.api.Create("/api/v1/nodes", fields{
		"metadata": fields{"name": name, "labels": fields{
			"kubernetes.io/hostname":      name,
			"topology.kubernetes.io/zone": fmt.Sprint("zone-", number%3),
		}},
		"status": fields{
			"capacity":        fields{"cpu": "16", "memory": "64Gi", "pods": "110"},
			"addresses":       []fields{{"type": "InternalIP", "address": machineIP(name)}},
			"daemonEndpoints": fields{"kubeletEndpoint": fields{"Port": kubeletPort}},
		},
	})
}
