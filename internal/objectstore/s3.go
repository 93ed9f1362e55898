package objectstore

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/kalda/kalda/internal/config"
)

// attempts is how often a request is sent, with growing random pauses, while it fails for a passing reason:
// a broken connection, throttling, or an error of the server.
const attempts = 4

// connectTimeout bounds a dial, and a TLS handshake. The addresses of a name share it, so that a silent one
// does not hide the others.
const connectTimeout = 10 * time.Second

// defaultRegion is assumed if none is configured.
const defaultRegion = "us-east-1"

type s3 struct {
	cfg      *config.RemoteStore
	endpoint url.URL
	options  minio.Options
	client   atomic.Pointer[regionalClient]

	// refusesParts is set once the store has refused a step of a multipart upload. Put then sends whole
	// objects, until one of those fails.
	refusesParts atomic.Bool
}

// regionalClient signs its requests for one region.
type regionalClient struct {
	*minio.Core
	region string
}

// OpenS3 returns the Store in a bucket. It sends no request.
func OpenS3(cfg *config.RemoteStore) (Store, error) {
	endpoint := &url.URL{Scheme: "https", Host: "s3.amazonaws.com"}
	if cfg.Endpoint != "" {
		var err error
		endpoint, err = url.Parse(cfg.Endpoint)
		if err != nil || !isHTTPOrigin(endpoint) {
			return nil, errors.New("the S3 endpoint must have the form http://HOST:PORT or https://HOST:PORT")
		}
	}
	creds, err := openCredentials(cfg)
	if err != nil {
		return nil, err
	}
	options := minio.Options{
		Creds: creds, Secure: endpoint.Scheme == "https", MaxRetries: attempts,
		Transport: checkedTransport{&http.Transport{
			DialContext: (&net.Dialer{Timeout: connectTimeout}).DialContext, TLSHandshakeTimeout: connectTimeout,
			Proxy: http.ProxyFromEnvironment, MaxIdleConnsPerHost: 64, IdleConnTimeout: 15 * time.Second,
			DisableCompression: true, WriteBufferSize: 64 << 10,
			//nolint:gosec // The operator has asked for it.
			TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: cfg.SkipCertificate},
		}},
	}
	if cfg.PathStyle != nil {
		options.BucketLookup = minio.BucketLookupDNS
		if *cfg.PathStyle {
			options.BucketLookup = minio.BucketLookupPath
		}
	}
	s := &s3{cfg: cfg, endpoint: *endpoint, options: options}
	if err := s.setRegion(cmp.Or(cfg.Region, s3utils.GetRegionFromURL(*endpoint), defaultRegion)); err != nil {
		return nil, err
	}
	return s, nil
}

// isHTTPOrigin reports whether u names an HTTP or HTTPS server, without a path or a user.
func isHTTPOrigin(u *url.URL) bool {
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	return isHTTP && u.Host != "" && len(u.Path) <= 1 && u.User == nil
}

// hostIn returns the host that the library is given for a region.
//
// Amazon serves a directory bucket only at the host of its zone. The library derives that from the bucket's
// name, and signs for it, only if it starts from the region's control host. It replaces Amazon's other public
// hosts, even the zonal one, with the region's ordinary one.
func (s *s3) hostIn(region string) string {
	isPublic := s3utils.IsAmazonEndpoint(s.endpoint) && !s3utils.IsAmazonFIPSEndpoint(s.endpoint) &&
		!s3utils.IsAmazonPrivateLinkEndpoint(s.endpoint)
	if s.isExpress() && isPublic {
		return "s3express-control." + region + ".amazonaws.com"
	}
	return s.endpoint.Host
}

func (s *s3) setRegion(region string) error {
	options := s.options
	options.Region = region
	client, err := minio.NewCore(s.hostIn(region), &options)
	if err != nil {
		return fmt.Errorf("S3 endpoint %s: %w", s.endpoint.Host, err)
	}
	client.SetS3EnableDualstack(false) // Private endpoints of a VPC do not answer to the dual-stack names.
	s.client.Store(&regionalClient{client, region})
	return nil
}

func isRegionName(s string) bool {
	return s != "" && strings.Trim(strings.ToLower(s), "abcdefghijklmnopqrstuvwxyz0123456789-_") == ""
}

// call makes a request. If no region is configured and a refusal names one, it repeats the request there. The
// library's own discovery would depend on GetBucketLocation, which not all servers have.
func (s *s3) call(request func(*minio.Core) error) error {
	client := s.client.Load()
	err := request(client.Core)
	response := minio.ToErrorResponse(err)
	refused := response.StatusCode >= http.StatusMovedPermanently && response.StatusCode <= http.StatusForbidden
	if !refused || response.Region == client.region || !isRegionName(response.Region) {
		return s.explain(err)
	}
	if s.cfg.Region != "" {
		return fmt.Errorf("%w (the bucket is in %s, but the configured region is %s)", s.explain(err),
			response.Region, s.cfg.Region)
	}
	if err := s.setRegion(response.Region); err != nil {
		return err
	}
	return s.explain(request(s.client.Load().Core))
}

func (s *s3) Get(ctx context.Context, key string, pos, n int64) (io.ReadCloser, error) {
	var options minio.GetObjectOptions
	if n != ToEnd {
		options.Set("Range", fmt.Sprintf("bytes=%d-%d", pos, pos+n-1))
	} else if pos > 0 {
		options.Set("Range", fmt.Sprintf("bytes=%d-", pos))
	}
	var body io.ReadCloser
	var header http.Header
	err := s.call(func(c *minio.Core) (err error) {
		body, _, header, err = c.GetObject(ctx, s.cfg.Bucket, key, options)
		return err
	})
	if err != nil {
		return nil, err
	}
	var first int64
	_, _ = fmt.Sscanf(header.Get("Content-Range"), "bytes %d-", &first) // Without one, the body begins at 0.
	if first != pos {
		_ = body.Close()
		return nil, errors.New("the server has ignored the requested range")
	}
	return body, nil
}

func (s *s3) Delete(ctx context.Context, key string) error {
	err := s.call(func(c *minio.Core) error {
		return c.RemoveObject(ctx, s.cfg.Bucket, key, minio.RemoveObjectOptions{})
	})
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	return err
}

func (s *s3) List(ctx context.Context, folder string, fn func(key string)) error {
	return s.call(func(c *minio.Core) error {
		for object := range c.ListObjectsIter(ctx, s.cfg.Bucket, minio.ListObjectsOptions{Prefix: folder}) {
			if object.Err != nil {
				return object.Err
			}
			fn(object.Key)
		}
		return ctx.Err()
	})
}

// explain adds the bucket and S3's error code. After a refusal, the next request gets fresh credentials.
func (s *s3) explain(err error) error {
	response := minio.ToErrorResponse(err)
	switch {
	case response.Code == "":
		return err
	case response.Code == minio.NoSuchKey:
		return fmt.Errorf("%w in bucket %s", ErrNotFound, s.cfg.Bucket)
	case response.Code == "InvalidObjectState":
		err = fmt.Errorf("%w: %w", ErrArchived, err)
	case response.StatusCode == http.StatusRequestedRangeNotSatisfiable:
		err = fmt.Errorf("%w: %w", ErrTooShort, err)
	case response.StatusCode == http.StatusForbidden, response.Code == "ExpiredToken":
		s.options.Creds.Expire()
	}
	return fmt.Errorf("bucket %s: %s (HTTP %d): %w", s.cfg.Bucket, response.Code, response.StatusCode, err)
}
