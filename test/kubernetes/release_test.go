//go:build processes

package kubernetes

import (
	"context"
	"crypto/rand"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/security/certs"
	"github.com/kalda/kalda/internal/security/certs/certtest"
	"github.com/kalda/kalda/test/kubernetes/kubeapi"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

type fields = kubeapi.Fields

// release is the Helm release kk, in a namespace of its own that enforces the restricted pod policy.
type release struct {
	*suite.Env
	api       *kubeapi.Client
	namespace string
	chart     string
	values    []string // helm's flags
	clients   int      // how many client pods were started
	began     time.Time
}

func newRelease(t *testing.T, variant string) *release {
	e := suite.New(t)
	api, err := kubeapi.Connect(e.Env, *suite.Kubeconfig)
	suite.Must(t, err)
	colon := strings.LastIndex(*suite.Image, ":")
	r := &release{
		Env: e, api: api, chart: packageChart(e), began: time.Now(),
		namespace: "kalda-" + variant + "-" + strings.ToLower(rand.Text()[:5]),
		values: []string{
			"--set-string=image.repository=" + (*suite.Image)[:colon] + ",image.tag=" + (*suite.Image)[colon+1:],
		},
	}
	file := chartDir(e) + "/ci/" + variant + "-values.yaml"
	if _, err := os.Stat(file); err == nil {
		r.values = append(r.values, "--values", file)
	}
	r.must(api.Create("/api/v1/namespaces", fields{"metadata": fields{
		"name": r.namespace, "labels": fields{"pod-security.kubernetes.io/enforce": "restricted"},
	}}))
	t.Cleanup(r.remove)
	r.setSecret("client", fields{"properties": clientProperties})
	return r
}

// remove also runs after an interrupt.
func (r *release) remove() {
	commands := [][]string{
		{"helm", "uninstall", "kk", "--ignore-not-found"},
		{"kubectl", "delete", "namespace", r.namespace, "--wait=false"},
	}
	if r.T.Failed() {
		commands = slices.Insert(commands, 0, []string{"kubectl", "get", "pods,statefulsets,jobs", "--output=wide"})
	}
	for _, args := range commands {
		if err := launch.Command(context.WithoutCancel(r.Ctx), "", nil, r.Out, r.inNamespace(args)...).Run(); err != nil {
			r.T.Error(err)
		}
	}
}

func (r *release) must(errs ...error) {
	r.T.Helper()
	suite.Must(r.T, errs...)
}

func (r *release) await(try func() error) {
	r.T.Helper()
	r.must(kubeapi.Await(r.Ctx, try))
}

func (r *release) passed(format string, args ...any) {
	fmt.Fprintf(r.Out, "ok %s (%s, at %.0f s)\n", fmt.Sprintf(format, args...), r.namespace, time.Since(r.began).Seconds())
}

func (r *release) path(resource string) string { return kubeapi.Path(r.namespace, resource) }
func (r *release) host() string                { return "kk." + r.namespace + ".svc" }
func (r *release) httpHost() string            { return "kk-http." + r.namespace + ".svc" }

func (r *release) inNamespace(args []string) []string {
	return append(args, "--kubeconfig", *suite.Kubeconfig, "--namespace", r.namespace)
}

// command runs helm or kubectl. An error includes the output.
func (r *release) command(args ...string) error {
	var out strings.Builder
	if err := launch.Command(r.Ctx, "", nil, &out, r.inNamespace(args)...).Run(); err != nil {
		return fmt.Errorf("%s %s: %w\n%s", args[0], args[1], err, &out)
	}
	return nil
}

// helm installs or upgrades the release, with more values for this one command.
func (r *release) helm(verb string, values ...string) error {
	return r.helmNow(verb, "--wait", "--timeout=8m", "--set="+strings.Join(values, ","))
}

// helmNow is like helm, but takes flags, and by itself waits only for the hooks.
func (r *release) helmNow(verb string, flags ...string) error {
	return r.command(slices.Concat([]string{"helm", verb, "kk", r.chart}, r.values, flags)...)
}

func (r *release) uninstall() {
	r.must(r.command("helm", "uninstall", "kk", "--wait"))
	r.awaitServers(0)
}

// set changes a value for all later commands.
func (r *release) set(value string) { r.values = append(r.values, "--set="+value) }

func (r *release) mustRefuse(err error, reason string) {
	r.T.Helper()
	mustContain(r.T, fmt.Sprint(err), reason)
}

// setSecret creates a secret, or changes some of its keys. A nil value removes a key.
func (r *release) setSecret(name string, files fields) {
	data := maps.Clone(files)
	for key, value := range files {
		if text, ok := value.(string); ok {
			data[key] = []byte(text)
		}
	}
	secret := fields{"metadata": fields{"name": name}, "data": data}
	if r.api.Patch(r.path("secrets/"+name), secret) != nil {
		r.must(r.api.Create(r.path("secrets"), secret))
	}
}

// issueCertificate writes the secret tls, with the names that values.yaml asks for.
func (r *release) issueCertificate(ca *certtest.CA, trust certs.Store, externalHosts ...string) {
	hosts := append(externalHosts, r.host(), r.httpHost(), "*.kk-nodes."+r.namespace+".svc.cluster.local")
	r.setCertificate(ca.Issue("node", hosts...), trust)
}

func (r *release) setCertificate(keyPair, trust certs.Store) {
	key, chain := pem.Decode([]byte(readFile(r.T, keyPair.Path)))
	r.setSecret("tls", fields{
		"tls.key": string(pem.EncodeToMemory(key)), "tls.crt": string(chain), "ca.crt": readFile(r.T, trust.Path),
	})
}

const serverPods = "pods?labelSelector=app.kubernetes.io/name=kalda"

// awaitServers waits until there are that many pods, all ready, and returns their UIDs and restart counts.
func (r *release) awaitServers(count int) (restarts map[string]int) {
	r.T.Helper()
	r.await(func() error {
		var pods struct{ Items []kubeapi.Pod }
		err := r.api.Get(r.path(serverPods), &pods)
		restarts = map[string]int{}
		for _, pod := range pods.Items {
			if !pod.Ready() {
				return fmt.Errorf("%s is not ready", pod.Metadata.Name)
			}
			restarts[pod.Metadata.UID] = pod.Status.ContainerStatuses[0].RestartCount
		}
		if err == nil && len(restarts) != count {
			err = fmt.Errorf("there are %d pods, not %d", len(restarts), count)
		}
		return err
	})
	return restarts
}

// roll upgrades the release with a value that replaces every pod.
func (r *release) roll(pods int, value string) {
	old := r.awaitServers(pods)
	r.set(value)
	r.must(r.helm("upgrade"))
	for uid, restarts := range r.awaitServers(pods) {
		if _, kept := old[uid]; kept || restarts > 0 {
			r.T.Fatalf("after the upgrade, a pod is old (%t) or has restarted (%d)", kept, restarts)
		}
	}
}

// loseVolume kills a pod, and waits until it has a new claim.
func (r *release) loseVolume(pod string) {
	var old, claim kubeapi.Object
	path := r.path("persistentvolumeclaims/data-" + pod)
	r.must(r.api.Get(path, &old), r.api.Delete(path), r.api.Delete(r.path("pods/"+pod+"?gracePeriodSeconds=0")))
	r.await(func() error {
		if err := r.api.Get(path, &claim); err != nil || claim.Metadata.UID != old.Metadata.UID {
			return err
		}
		return errors.New("the old claim still exists")
	})
}

// startClient starts a pod of Kalda's image, with the secret client at /client, and returns its path.
func (r *release) startClient(command ...string) string {
	r.clients++
	name := fmt.Sprint("client-", r.clients)
	r.must(r.api.Create(r.path("pods"), fields{
		"metadata": fields{"name": name},
		"spec": fields{
			"restartPolicy": "Never", "enableServiceLinks": false, "automountServiceAccountToken": false,
			"securityContext": fields{
				"runAsNonRoot": true, "runAsUser": 1000, "seccompProfile": fields{"type": "RuntimeDefault"},
			},
			"volumes": []fields{{"name": "client", "secret": fields{"secretName": "client"}}},
			"containers": []fields{{
				"name": "client", "image": *suite.Image, "command": command,
				"volumeMounts":    []fields{{"name": "client", "mountPath": "/client"}},
				"securityContext": fields{"allowPrivilegeEscalation": false, "capabilities": fields{"drop": []string{"ALL"}}},
			}},
		},
	}))
	return r.path("pods/" + name)
}

// runClient returns the output of a command in a pod.
func (r *release) runClient(command ...string) (output string, err error) {
	var pod kubeapi.Pod
	path := r.startClient(command...)
	r.await(func() error {
		if err := r.api.Get(path, &pod); err != nil || pod.Status.Phase == "Succeeded" || pod.Status.Phase == "Failed" {
			return err
		}
		return fmt.Errorf("%q is %s", command, pod.Status.Phase)
	})
	r.must(r.api.Get(path+"/log", &output), r.api.Delete(path))
	if pod.Status.Phase == "Failed" {
		err = fmt.Errorf("%q failed: %.2000s", command, output)
	}
	return output, err
}

// awaitOutput repeats a client until its output, after a success or a failure, matches a pattern.
func (r *release) awaitOutput(command []string, pattern string) {
	r.T.Helper()
	r.must(launch.Poll(r.Ctx, 4*time.Minute, 8*time.Second, func() error {
		if out, _ := r.runClient(command...); !regexp.MustCompile(pattern).MatchString(out) {
			return fmt.Errorf("the output of %q does not match %s:\n%.3000s", command, pattern, out)
		}
		return nil
	}))
}

// kafkaTool returns the command line of one of Kalda's tools, for a client pod.
func (r *release) kafkaTool(args string) []string {
	return strings.Fields("kalda " + args + " --command-config /client/properties --bootstrap-server " + r.host() + ":9092")
}
