package objectstore

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/disk/vfs"
)

// mockS3 serves one bucket on the loopback.
type mockS3 struct {
	url string

	mu        sync.Mutex
	objects   map[string][]byte
	keyIDs    []string // of each request
	intercept []http.HandlerFunc
}

func startMockS3(t *testing.T) *mockS3 {
	for _, variable := range os.Environ() { // No test may find credentials, or addresses to ask for them.
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	m := &mockS3{objects: map[string][]byte{}}
	server := httptest.NewServer(m)
	t.Cleanup(server.Close)
	m.url = server.URL
	return m
}

// next answers the following requests, one each.
func (m *mockS3) next(handlers ...http.HandlerFunc) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.intercept = handlers
}

func (m *mockS3) lastKeyID() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.keyIDs[len(m.keyIDs)-1]
}

func s3Error(status int, code string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code><Message>refused</Message></Error>", code)
	}
}

func (m *mockS3) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	_, credential, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
	keyID, _, _ := strings.Cut(credential, "/")
	m.mu.Lock()
	m.keyIDs = append(m.keyIDs, keyID)
	if len(m.intercept) > 0 {
		handler := m.intercept[0]
		m.intercept = m.intercept[1:]
		m.mu.Unlock()
		handler(w, r)
		return
	}
	defer m.mu.Unlock()
	key, digest := strings.TrimPrefix(r.URL.Path, "/bucket/"), md5.Sum(body)
	switch content, found := m.objects[key]; {
	case r.Method == http.MethodPut && r.Header.Get("Content-Md5") != base64.StdEncoding.EncodeToString(digest[:]):
		s3Error(http.StatusBadRequest, "BadDigest")(w, r)
	case r.Method == http.MethodPut:
		m.objects[key] = body
		w.Header().Set("ETag", fmt.Sprintf(`"%x"`, digest))
	case r.Method == http.MethodDelete:
		delete(m.objects, key)
		w.WriteHeader(http.StatusNoContent)
	case r.URL.Query().Has("list-type"):
		fmt.Fprint(w, "<ListBucketResult>")
		for name := range m.objects {
			if strings.HasPrefix(name, r.URL.Query().Get("prefix")) {
				fmt.Fprintf(w, "<Contents><Key>%s</Key></Contents>", name)
			}
		}
		fmt.Fprint(w, "</ListBucketResult>")
	case !found:
		s3Error(http.StatusNotFound, "NoSuchKey")(w, r)
	default:
		http.ServeContent(w, r, "", time.Unix(1, 0), bytes.NewReader(content))
	}
}

func (m *mockS3) open(creds config.RemoteStore) (*Client, error) {
	creds.Bucket, creds.Endpoint, creds.Region = "bucket", m.url, "us-east-1"
	store, err := OpenS3(&creds)
	return &Client{Store: store, Timeout: time.Minute}, err
}

func (m *mockS3) client(t *testing.T) *Client {
	c, err := m.open(config.RemoteStore{KeyID: "id", SecretKey: "secret"})
	must(t, err)
	return c
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func put(t *testing.T, c *Client, key, content string) error {
	return c.Put(t.Context(), key, strings.NewReader(content), int64(len(content)), nil)
}

func TestStoresAgree(t *testing.T) {
	folder, err := OpenFolder(vfs.OS(), filepath.Join(t.TempDir(), "new"))
	must(t, err)
	for name, c := range map[string]*Client{"folder": {folder, time.Minute}, "S3": startMockS3(t).client(t)} {
		t.Run(name, func(t *testing.T) {
			ctx := t.Context()
			must(t, errors.Join(put(t, c, "a/0/x", "a longer draft"), put(t, c, "a/0/x", "0123456789"),
				put(t, c, "a/0/empty", ""), put(t, c, "a/1/y", "y")))
			part := make([]byte, 3)
			if err := c.ReadRange(ctx, "a/0/x", 4, part); err != nil || string(part) != "456" {
				t.Errorf("a range: %q, %v", part, err)
			}
			if c.ReadRange(ctx, "a/0/x", 8, part) == nil || c.ReadRange(ctx, "a/0/x", 20, part) == nil {
				t.Error("a range past the end was read")
			}
			if all, err := c.ReadAll(ctx, "a/0/x", 10); err != nil || string(all) != "0123456789" {
				t.Errorf("the whole object: %q, %v", all, err)
			}
			if _, err := c.ReadAll(ctx, "a/0/x", 9); err == nil {
				t.Error("an object above the limit was read")
			}
			must(t, errors.Join(c.Delete(ctx, "a/0/x"), c.Delete(ctx, "a/0/x"), c.Delete(ctx, "a/1/y")))
			if _, err := c.ReadAll(ctx, "a/0/x", 10); !errors.Is(err, ErrNotFound) {
				t.Errorf("a deleted object: %v", err)
			}
			var keys []string
			for _, folder := range []string{"a/0/", "a/1/"} {
				must(t, c.List(ctx, folder, func(key string) { keys = append(keys, key) }))
			}
			if !slices.Equal(keys, []string{"a/0/empty"}) {
				t.Errorf("listed %q", keys)
			}
		})
	}
}

func TestFolder_IsDurableAndStaysInItsRoot(t *testing.T) {
	disk := vfs.NewMem()
	store, err := OpenFolder(disk, "/mount/store")
	must(t, err)
	c := &Client{store, time.Minute}
	must(t, put(t, c, "a/0/x", "content"))
	if got, err := vfs.ReadFile(disk.AfterPowerLoss(0), "/mount/store/a/0/x"); err != nil || string(got) != "content" {
		t.Errorf("after a power cut: %q, %v", got, err)
	}
	if put(t, c, "../x", "") == nil || c.Delete(t.Context(), "/etc/x") == nil {
		t.Error("a key outside the folder was accepted")
	}
	must(t, disk.RemoveAll("/mount/store"))
	if put(t, c, "a/0/x", "") == nil || c.List(t.Context(), "a/0/", nil) == nil || c.Delete(t.Context(), "a") == nil {
		t.Error("a folder that has vanished passes for an empty one")
	}
}

func TestS3_RetriesOnlyPassingErrors(t *testing.T) {
	m := startMockS3(t)
	c := m.client(t)
	m.next(s3Error(http.StatusServiceUnavailable, "SlowDown"), s3Error(http.StatusInternalServerError, "InternalError"))
	must(t, put(t, c, "x", "content"))
	if got, err := c.ReadAll(t.Context(), "x", 100); err != nil || string(got) != "content" {
		t.Errorf("after two retries the object is %q, %v", got, err)
	}
	m.next(s3Error(http.StatusForbidden, "AccessDenied"))
	if err := put(t, c, "x", "other"); err == nil || !strings.Contains(err.Error(), "AccessDenied") {
		t.Errorf("a denied write: %v", err)
	}
	m.next(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Del("Range")
		http.ServeContent(w, r, "", time.Unix(1, 0), strings.NewReader("content"))
	})
	if err := c.ReadRange(t.Context(), "x", 2, make([]byte, 2)); err == nil {
		t.Error("the start of the object passed for a later range")
	}
}

func TestS3_CallWithoutProgressEnds(t *testing.T) {
	m := startMockS3(t)
	c := m.client(t)
	c.Timeout = 50 * time.Millisecond
	m.next(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Last-Modified", time.Unix(1, 0).UTC().Format(http.TimeFormat))
		w.Header().Set("Content-Length", "100")
		w.Header().Set("Content-Type", "application/octet-stream")
		fmt.Fprint(w, "half")
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	})
	if _, err := c.ReadAll(t.Context(), "x", 100); !errors.Is(err, ErrStalled) {
		t.Errorf("a body that hangs: %v", err)
	}
	m.next(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	if err := put(t, c, "x", "content"); !errors.Is(err, ErrStalled) {
		t.Errorf("a write that is never answered: %v", err)
	}
}

func wantKeyID(t *testing.T, m *mockS3, creds config.RemoteStore, want string) *Client {
	t.Helper()
	c, err := m.open(creds)
	must(t, err)
	must(t, c.Delete(context.Background(), "x"))
	if got := m.lastKeyID(); got != want {
		t.Errorf("the request was signed by %q, want %q", got, want)
	}
	return c
}

func TestCredentials_FromKeysAFileOrTheEnvironment(t *testing.T) {
	m := startMockS3(t)
	if _, err := m.open(config.RemoteStore{}); err == nil {
		t.Error("without any credentials the store opens")
	}
	t.Setenv("AWS_ACCESS_KEY_ID", "environment")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	wantKeyID(t, m, config.RemoteStore{}, "environment")
	wantKeyID(t, m, config.RemoteStore{KeyID: "static", SecretKey: "secret"}, "static")
	wantKeyID(t, m, config.RemoteStore{CredentialsSource: SourceAnonymous}, "")
	file := filepath.Join(t.TempDir(), "credentials")
	must(t, os.WriteFile(file, []byte("\uFEFF[default]\r\naws_access_key_id = file\r\naws_secret_access_key = a/b=\r\n"+
		"# aws_access_key_id = comment\r\n[other]\r\naws_access_key_id = other\r\n"), 0o600))
	c := wantKeyID(t, m, config.RemoteStore{CredentialsFile: file}, "file")
	must(t, os.WriteFile(file, []byte("rsm.config.storage.aws.access.key.id=new\naws.secret.access.key: s\n"), 0o600))
	m.next(s3Error(http.StatusForbidden, "InvalidAccessKeyId"))
	if c.Delete(t.Context(), "x") == nil || c.Delete(t.Context(), "x") != nil || m.lastKeyID() != "new" {
		t.Errorf("after a refusal the key is %q, want the file's new one", m.lastKeyID())
	}
	must(t, os.WriteFile(file, []byte("[default]\ncredential_process = /bin/true x\n"), 0o600))
	if _, err := m.open(config.RemoteStore{CredentialsFile: file}); err == nil {
		t.Error("a file without keys was accepted")
	}
}

func TestCredentials_OfARoleComeOnlyFromTheNamedSource(t *testing.T) {
	m := startMockS3(t)
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		const expiry = "2100-01-01T00:00:00Z"
		switch name := filepath.Base(r.URL.Path); {
		case r.Method == http.MethodPost:
			fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">`+
				`<AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>web</AccessKeyId><SecretAccessKey>s`+
				`</SecretAccessKey><Expiration>%s</Expiration></Credentials></AssumeRoleWithWebIdentityResult>`+
				`</AssumeRoleWithWebIdentityResponse>`, expiry)
		case name == "token" || name == "security-credentials":
			fmt.Fprint(w, "instance")
		default:
			fmt.Fprintf(w, `{"Code":"Success","AccessKeyId":%q,"SecretAccessKey":"s","Expiration":%q}`, name, expiry)
		}
	}))
	defer issuer.Close()
	wantKeyID(t, m, config.RemoteStore{CredentialsSource: SourceInstance, CredentialsEndpoint: issuer.URL}, "instance")
	for _, source := range []string{SourceContainer, SourceWebIdentity} {
		if _, err := m.open(config.RemoteStore{CredentialsSource: source, CredentialsEndpoint: issuer.URL}); err == nil {
			t.Errorf("%s is accepted without its variables, and would ask the instance", source)
		}
	}
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", issuer.URL+"/container")
	wantKeyID(t, m, config.RemoteStore{CredentialsSource: SourceContainer}, "container")
	token := filepath.Join(t.TempDir(), "token")
	must(t, os.WriteFile(token, []byte("token"), 0o600))
	t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", token)
	wantKeyID(t, m, config.RemoteStore{CredentialsSource: SourceWebIdentity, CredentialsEndpoint: issuer.URL}, "web")
}

func TestCredentials_FileWithQuotesCommentsOrCarriageReturns(t *testing.T) {
	t.Setenv("AWS_PROFILE", "")
	p := &fileProvider{path: filepath.Join(t.TempDir(), "credentials")}
	for written, want := range map[string]string{
		`"s"`: "s", `'s'`: "s", "s # old": "s", "s\t; old": "s", `"s" # "old"`: "s", `"a #b"`: "a #b",
		"a#b;c": "a#b;c", " #s": "#s", `a"b"`: `a"b"`, `"a"b`: `"a"b`, `"`: `"`, `s\=`: "s=", `""`: "",
	} {
		for _, lineEnd := range []string{"\n", "\r\n", "\r"} {
			text := strings.Join([]string{"[default]", "aws_access_key_id = id", "aws_secret_access_key=" + written, ""}, lineEnd)
			must(t, os.WriteFile(p.path, []byte(text), 0o600))
			if got, err := p.Retrieve(); got.SecretAccessKey != want || (err != nil) != (want == "") {
				t.Errorf("%q has the secret %q (%v), want %q", text, got.SecretAccessKey, err, want)
			}
		}
	}
}
