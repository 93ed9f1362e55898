package kubernetes

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/clock"
	"github.com/kalda/kalda/internal/security/secretfile"
)

const (
	serviceAccountDir = "/var/run/secrets/kubernetes.io/serviceaccount"
	maxObjectBytes    = 8 << 20 // etcd stores at most 1.5 MiB by default.
	apiTimeout        = 15 * time.Second
	apiAttempts       = 6
)

var (
	errNotFound    = errors.New("not found")
	errUnavailable = errors.New("the Kubernetes API is unavailable")
)

// object holds the fields of a Node, a Pod or a StatefulSet that this package reads.
type object struct {
	Metadata struct {
		Labels, Annotations map[string]string
		Generation          int64
		DeletionTimestamp   string
	}
	Spec struct {
		Replicas       int32
		Ordinals       struct{ Start int32 }
		UpdateStrategy struct {
			Type          string
			RollingUpdate struct{ Partition int32 }
		}
		Template struct {
			Spec struct{ Containers []struct{ Args []string } }
		}
	}
	Status struct {
		Replicas, ReadyReplicas, UpdatedReplicas int32

		ObservedGeneration int64
		UpdateRevision     string
	}
}

// apiClient calls the API server as the pod's service account.
type apiClient struct {
	url       string
	tokenFile string // read for each call, because a drain can outlast a token
	http      *http.Client
}

func connectAPI(getenv func(string) string) (*apiClient, error) {
	host := getenv("KUBERNETES_SERVICE_HOST")
	if host == "" {
		return nil, errors.New("KUBERNETES_SERVICE_HOST is not set: this command runs only in a pod")
	}
	authority, err := secretfile.Read(filepath.Join(serviceAccountDir, "ca.crt"))
	if err != nil {
		return nil, fmt.Errorf("read the pod's service account: %w", err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	return &apiClient{
		url:       "https://" + net.JoinHostPort(host, getenv("KUBERNETES_SERVICE_PORT")),
		tokenFile: filepath.Join(serviceAccountDir, "token"),
		http: &http.Client{
			Timeout:   apiTimeout,
			Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true},
		},
	}, nil
}

func (c *apiClient) get(ctx context.Context, path string) (*object, error) {
	body, err := c.call(ctx, http.MethodGet, path, nil)
	if err != nil {
		return nil, err
	}
	found := new(object)
	return found, json.Unmarshal(body, found)
}

// annotate sets an object's annotations, and removes those whose value is nil.
func (c *apiClient) annotate(ctx context.Context, path string, annotations map[string]any) error {
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"annotations": annotations}})
	if err == nil {
		_, err = c.call(ctx, http.MethodPatch, path, patch)
	}
	return err
}

func (c *apiClient) call(ctx context.Context, method, path string, patch []byte) ([]byte, error) {
	for attempt := 1; ; attempt++ {
		body, err := c.callOnce(ctx, method, path, patch)
		if err == nil {
			return body, nil
		}
		retry := errors.Is(err, errUnavailable) && attempt < apiAttempts
		if !retry || !clock.Sleep(ctx.Done(), time.Duration(attempt)*time.Second) {
			return nil, fmt.Errorf("%s %s: %w", method, path, err)
		}
	}
}

func (c *apiClient) callOnce(ctx context.Context, method, path string, patch []byte) ([]byte, error) {
	token, err := secretfile.ReadText(c.tokenFile)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, method, c.url+path, bytes.NewReader(patch))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(token))
	req.Header.Set("Content-Type", "application/merge-patch+json")
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errUnavailable, err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxObjectBytes))
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w: %w", errUnavailable, err)
	case resp.StatusCode == http.StatusOK:
		return body, nil
	case resp.StatusCode == http.StatusNotFound:
		return nil, errNotFound
	case resp.StatusCode == http.StatusTooManyRequests || resp.StatusCode >= http.StatusInternalServerError:
		return nil, fmt.Errorf("%w: %s", errUnavailable, resp.Status)
	}
	return nil, fmt.Errorf("%s: %.500s", resp.Status, body)
}
