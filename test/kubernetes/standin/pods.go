package standin

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"iter"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/test/kubernetes/kubeapi"
	"github.com/kalda/kalda/test/launch"
)

const restartDelay = 3 * time.Second

// pod runs a pod's one container in Docker. Every pod gets a new address, as in a real cluster.
type pod struct {
	*kubeapi.Pod
	cluster  *cluster
	ip       string
	restarts int
	image    atomic.Value // a string; the only part of the spec that may change

	stopping, killing context.Context // done when the grace period begins, and when it ends
	stop, kill        context.CancelFunc
}

func (c *cluster) podChanged(object *kubeapi.Pod, deleted bool) {
	if object.Spec.NodeName == "" {
		return
	}
	p := c.pods[object.Metadata.UID]
	if p == nil {
		c.podCount++
		p = &pod{Pod: object, cluster: c, ip: fmt.Sprintf("10.79.%d.%d", 1+c.podCount/256, c.podCount%256)}
		p.killing, p.kill = context.WithCancel(c.env.Ctx)
		p.stopping, p.stop = context.WithCancel(p.killing)
		c.pods[object.Metadata.UID] = p
		p.image.Store(object.Spec.Containers[0].Image)
		go p.run()
	}
	if image := object.Spec.Containers[0].Image; p.image.Swap(image) != image {
		c.engine.Discard("kill", object.Metadata.UID)
	}
	switch grace := object.Metadata.DeletionGracePeriodSeconds; {
	case deleted:
		p.kill()
		delete(c.pods, object.Metadata.UID)
	case grace != nil && *grace == 0:
		p.kill()
	case grace != nil:
		p.stop()
		time.AfterFunc(time.Duration(*grace)*time.Second, p.kill)
	}
}

func (p *pod) path() string { return kubeapi.Path(p.Metadata.Namespace, "pods/"+p.Metadata.Name) }

func (p *pod) run() {
	err := p.runContainer()
	for p.Spec.RestartPolicy == "Always" && p.stopping.Err() == nil {
		report(fmt.Errorf("%s has exited: %w", p.path(), err))
		p.restarts++
		p.setStatus("Running", false)
		if clock.Sleep(p.stopping.Done(), restartDelay) {
			err = p.runContainer()
		}
	}
	if err == nil {
		p.setStatus("Succeeded", false)
	} else {
		p.setStatus("Failed", false)
	}
	<-p.stopping.Done()
	options := fields{"gracePeriodSeconds": 0, "preconditions": fields{"uid": p.Metadata.UID}}
	_ = p.cluster.api.Call(http.MethodDelete, p.path(), options, nil) // It may be gone already.
}

func (p *pod) runContainer() error {
	args, err := p.dockerCommand()
	if err != nil {
		return err
	}
	logFile := p.cluster.logFile(p.Metadata.Namespace, p.Metadata.Name)
	log, err := os.OpenFile(logFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	running, exited := context.WithCancel(p.cluster.env.Ctx)
	defer context.AfterFunc(p.stopping, func() { p.signal(running, "TERM") })()
	defer context.AfterFunc(p.killing, func() { p.signal(running, "KILL") })()
	p.setStatus("Running", false)
	var probes sync.WaitGroup
	probes.Go(func() { p.runProbes(running) })
	err = launch.Command(running, "", nil, log, args...).Run()
	exited()
	probes.Wait()
	return err
}

// signal waits for the container to exist, if need be. A pod without a grace period gets only SIGKILL.
func (p *pod) signal(running context.Context, name string) {
	if name == "TERM" && p.killing.Err() != nil {
		return
	}
	_ = kubeapi.Await(running, func() error {
		_, err := p.cluster.engine.Docker("kill", "--signal", name, p.Metadata.UID)
		return err
	})
}

func (p *pod) dockerCommand() ([]string, error) {
	container, ids := &p.Spec.Containers[0], p.Spec.SecurityContext
	mounts, err := p.prepareMounts()
	args := append([]string{
		"docker", "run", "--rm", "--pull=never", "--log-driver=none", "--name", p.Metadata.UID,
		"--network=pods", "--ip", p.ip, "--hostname", p.Metadata.Name,
		"--cap-drop=ALL", "--security-opt=no-new-privileges", "--no-healthcheck", "--entrypoint=",
		fmt.Sprintf("--user=%d:%d", ids.RunAsUser, ids.RunAsGroup), fmt.Sprint("--group-add=", ids.FSGroup),
		fmt.Sprint("--read-only=", container.SecurityContext.ReadOnlyRootFilesystem),
		"--memory=" + cmp.Or(strings.TrimSuffix(container.Resources.Limits.Memory, "i"), "0"),
	}, mounts...)
	podFields := map[string]string{"spec.nodeName": p.Spec.NodeName, "status.hostIP": machineIP(p.Spec.NodeName)}
	for label, value := range p.Metadata.Labels {
		podFields["metadata.labels['"+label+"']"] = value
	}
	variables := map[string]string{"KUBERNETES_SERVICE_HOST": gateway, "KUBERNETES_SERVICE_PORT": "6443"}
	for _, v := range container.Env {
		variables[v.Name] = cmp.Or(v.Value, podFields[v.ValueFrom.FieldRef.FieldPath])
	}
	for name, value := range variables {
		args = append(args, "--env", name+"="+value)
	}
	args = append(args, p.image.Load().(string))
	return append(args, container.CommandLine(variables)...), err
}

func (p *pod) runProbes(running context.Context) {
	container := &p.Spec.Containers[0]
	if container.ReadinessProbe == nil {
		p.setStatus("Running", true)
		return
	}
	killUnless := func(alive bool) {
		if !alive && p.stopping.Err() == nil {
			p.signal(running, "KILL")
		}
	}
	for started := range p.verdicts(running, container.StartupProbe) {
		killUnless(started)
		if started {
			break
		}
	}
	go func() {
		for alive := range p.verdicts(running, container.LivenessProbe) {
			killUnless(alive)
		}
	}()
	wasReady := false
	for ready := range p.verdicts(running, container.ReadinessProbe) {
		if ready != wasReady {
			p.setStatus("Running", ready)
		}
		wasReady = ready
	}
}

// verdicts yields true for each success of a probe, and false for each failure from its threshold on.
func (p *pod) verdicts(running context.Context, probe *kubeapi.Probe) iter.Seq[bool] {
	client := &http.Client{
		Timeout: time.Duration(probe.TimeoutSeconds) * time.Second,
		// The kubelet verifies no certificate either.
		Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}},
	}
	url := fmt.Sprintf("%s://%s:%d%s", probe.HTTPGet.Scheme, p.ip, probe.HTTPGet.Port, probe.HTTPGet.Path)
	return func(yield func(bool) bool) {
		for failures := 0; running.Err() == nil; {
			failures++
			req, _ := http.NewRequestWithContext(running, http.MethodGet, url, nil)
			if resp, err := client.Do(req); err == nil {
				resp.Body.Close()
				if resp.StatusCode == http.StatusOK {
					failures = 0
				}
			}
			isVerdict := failures == 0 || failures >= probe.FailureThreshold
			if isVerdict && !yield(failures == 0) {
				return
			}
			clock.Sleep(running.Done(), time.Duration(probe.PeriodSeconds)*time.Second)
		}
	}
}

func (p *pod) setStatus(phase string, ready bool) {
	condition := fields{"type": "Ready", "status": "False", "lastTransitionTime": time.Now().Format(time.RFC3339)}
	if ready {
		condition["status"] = "True"
	}
	err := p.cluster.api.Patch(p.path()+"/status", fields{
		"metadata": fields{"uid": p.Metadata.UID}, // A successor of the same name refuses this.
		"status": fields{
			"phase": phase, "podIP": p.ip, "hostIP": machineIP(p.Spec.NodeName), "conditions": []fields{condition},
			"containerStatuses": []fields{{"name": p.Spec.Containers[0].Name, "restartCount": p.restarts}},
		},
	})
	if p.stopping.Err() == nil {
		report(err)
	}
}

// logFile holds the output of all pods that have had a name.
func (c *cluster) logFile(namespace, pod string) string {
	return filepath.Join(c.env.Work, namespace+"."+pod+".log")
}

// serveLogs answers the API server's requests for `kubectl logs`.
func (c *cluster) serveLogs() error {
	mux := http.NewServeMux()
	mux.HandleFunc("/containerLogs/{namespace}/{pod}/{container}", func(w http.ResponseWriter, r *http.Request) {
		http.ServeFile(w, r, c.logFile(r.PathValue("namespace"), r.PathValue("pod")))
	})
	return http.ListenAndServeTLS(fmt.Sprint(":", kubeletPort), c.keyPair, c.keyPair, mux)
}
