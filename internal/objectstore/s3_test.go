package objectstore

import (
	"cmp"
	"crypto/md5"
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/kalda/kalda/internal/config"
)

// clientOf serves handler on the loopback, one request at a time.
func clientOf(t *testing.T, cfg config.RemoteStore, handler http.HandlerFunc) *Client {
	var mu sync.Mutex
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		handler(w, r)
	}))
	t.Cleanup(server.Close)
	cfg.Endpoint, cfg.KeyID, cfg.SecretKey, cfg.PathStyle = server.URL, "id", "secret", new(true)
	store, err := OpenS3(&cfg)
	must(t, err)
	return &Client{store, time.Minute}
}

func TestS3_RegionIsLearnedFromOneRefusal(t *testing.T) {
	calls := map[string]func(*Client) error{
		"put":    func(c *Client) error { return put(t, c, "x", "content") },
		"get":    func(c *Client) error { return c.ReadRange(t.Context(), "x", 0, make([]byte, 1)) },
		"delete": func(c *Client) error { return c.Delete(t.Context(), "x") },
		"list":   func(c *Client) error { return c.List(t.Context(), "a/", nil) },
	}
	for status, code := range map[int]string{301: "PermanentRedirect", 400: "AuthorizationHeaderMalformed"} {
		for name, call := range calls {
			m := &mockS3{objects: map[string][]byte{"x": {1}}}
			var requests atomic.Int32
			regional := func(w http.ResponseWriter, r *http.Request) {
				requests.Add(1)
				if strings.Contains(r.Header.Get("Authorization"), "/eu-north-1/") {
					m.ServeHTTP(w, r)
					return
				}
				w.Header().Set("X-Amz-Bucket-Region", "eu-north-1")
				s3Error(status, code)(w, r)
			}
			c := clientOf(t, config.RemoteStore{Bucket: "bucket"}, regional)
			if err := errors.Join(call(c), call(c)); err != nil || requests.Load() != 3 {
				t.Errorf("%s after %s: two calls took %d requests: %v", name, code, requests.Load(), err)
			}
			err := call(clientOf(t, config.RemoteStore{Bucket: "bucket", Region: "us-west-2"}, regional))
			if err == nil || !strings.Contains(err.Error(), "the bucket is in eu-north-1") {
				t.Errorf("%s in a wrong region: %v", name, err)
			}
		}
	}
}

// mockUploads takes one object, whole or in parts, and insists on the checksum of its kind of bucket.
type mockUploads struct {
	refusedPart string
	parts       sync.Map // by number; the whole object has none
	puts        atomic.Int32
}

func (m *mockUploads) serve(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	digest, number := md5.Sum(body), r.URL.Query().Get("partNumber")
	want := checksum{md5: base64.StdEncoding.EncodeToString(digest[:])}
	if strings.Contains(r.URL.Path, "--x-s3/") {
		want = checksum{crc32c: minio.ChecksumCRC32C.ChecksumBytes(body).Encoded()}
	}
	switch {
	case r.URL.Query().Has("uploads"):
		fmt.Fprint(w, "<InitiateMultipartUploadResult><UploadId>u</UploadId></InitiateMultipartUploadResult>")
	case r.Method == http.MethodDelete:
		m.parts.Clear()
		w.WriteHeader(http.StatusNoContent)
	case r.Method == http.MethodPost:
		var list struct{ Part []struct{ ETag string } }
		xml.Unmarshal(body, &list)
		var whole strings.Builder
		for _, p := range list.Part {
			part, _ := m.parts.Load(p.ETag)
			fmt.Fprint(&whole, part)
		}
		m.parts.Store("", whole.String())
		fmt.Fprint(w, "<CompleteMultipartUploadResult><Bucket>b</Bucket></CompleteMultipartUploadResult>")
	case number == m.refusedPart, want != checksum{r.Header.Get("Content-Md5"), r.Header.Get(checksumHeader)}:
		s3Error(http.StatusBadRequest, "BadDigest")(w, r)
	default:
		m.puts.Add(1)
		m.parts.Store(number, string(body))
		w.Header().Set("ETag", cmp.Or(number, "whole"))
	}
}

func TestS3_UploadsHaveThePartSizeAndTheBucketsChecksum(t *testing.T) {
	for _, bucket := range []string{"bucket", "bucket--use1-az4--x-s3"} {
		for size, want := range map[int64]int32{0: 1, 10: 1, 5: 2, 3: 4, 1: 10} {
			m := &mockUploads{refusedPart: "none"}
			err := put(t, clientOf(t, config.RemoteStore{Bucket: bucket, PartBytes: size}, m.serve), "x", "0123456789")
			if got, _ := m.parts.Load(""); err != nil || got != "0123456789" || m.puts.Load() != want {
				t.Errorf("%s, parts of %d: %d requests stored %q: %v", bucket, size, m.puts.Load(), got, err)
			}
		}
	}
	m := &mockUploads{refusedPart: "3"}
	err := put(t, clientOf(t, config.RemoteStore{Bucket: "bucket", PartBytes: 2}, m.serve), "x", "0123456789")
	if _, left := m.parts.Load("1"); err == nil || left {
		t.Errorf("a refused part gives %v; the others are left: %v", err, left)
	}
}

// mockIssuer issues credentials for an hour.
type mockIssuer struct {
	credentials.Expiry
	err   error
	calls int
}

func (m *mockIssuer) Retrieve() (credentials.Value, error) { return m.RetrieveWithCredContext(nil) }

func (m *mockIssuer) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	m.calls++
	if m.err != nil {
		return credentials.Value{}, m.err
	}
	value := credentials.Value{AccessKeyID: fmt.Sprint(m.calls), Expiration: time.Now().Add(time.Hour)}
	m.SetExpiration(value.Expiration, credentials.DefaultExpiryWindow)
	return value, nil
}

func TestCredentials_OfARoleOutlastAFailedRefresh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		issuer, down := new(mockIssuer), errors.New("down")
		creds := credentials.New(&roleProvider{issuer: issuer})
		for i, step := range []struct {
			minutes, calls int
			err            error
			key            string
		}{{0, 1, nil, "1"}, {50, 2, down, "1"}, {0, 2, down, "1"}, {2, 3, down, "1"}, {9, 4, down, ""}, {0, 5, nil, "5"}} {
			time.Sleep(time.Duration(step.minutes) * time.Minute)
			issuer.err = step.err
			got, err := creds.GetWithContext(nil)
			if got.AccessKeyID != step.key || issuer.calls != step.calls || (err != nil) != (step.key == "") {
				t.Errorf("step %d: key %q after %d calls: %v", i, got.AccessKeyID, issuer.calls, err)
			}
		}
	})
}
