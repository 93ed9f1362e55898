package objectstore

import (
	"cmp"
	"context"
	"crypto/md5" //nolint:gosec // S3 verifies an upload by its MD5.
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/kalda/kalda/internal/config"
)

// attempts is how often a request is sent, with growing random pauses, while it fails for a passing reason:
// a broken connection, throttling, or an error of the server.
const attempts = 4

// defaultRegion is assumed if none is configured.
const defaultRegion = "us-east-1"

type s3 struct {
	client       minio.Core
	credentials  *credentials.Credentials
	bucket       string
	storageClass string
}

// OpenS3 returns the Store in a bucket. It sends no request.
func OpenS3(cfg *config.RemoteStore) (Store, error) {
	endpoint := &url.URL{Scheme: "https", Host: "s3.amazonaws.com"}
	if cfg.Endpoint != "" {
		var err error
		endpoint, err = url.Parse(cfg.Endpoint)
		if err != nil || endpoint.Scheme != "http" && endpoint.Scheme != "https" || endpoint.Host == "" ||
			len(endpoint.Path) > 1 || endpoint.User != nil {
			return nil, errors.New("the S3 endpoint must have the form http://HOST:PORT or https://HOST:PORT")
		}
	}
	creds, err := openCredentials(cfg)
	if err != nil {
		return nil, err
	}
	options := &minio.Options{
		Creds: creds, Secure: endpoint.Scheme == "https", MaxRetries: attempts,
		Region: cmp.Or(cfg.Region, defaultRegion),
		Transport: &http.Transport{
			Proxy: http.ProxyFromEnvironment, MaxIdleConnsPerHost: 32, IdleConnTimeout: 15 * time.Second,
			DisableCompression: true, WriteBufferSize: 64 << 10,
			//nolint:gosec // The operator has asked for it.
			TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: cfg.SkipCertificate},
		},
	}
	if cfg.PathStyle != nil {
		options.BucketLookup = minio.BucketLookupDNS
		if *cfg.PathStyle {
			options.BucketLookup = minio.BucketLookupPath
		}
	}
	client, err := minio.NewCore(endpoint.Host, options)
	if err != nil {
		return nil, fmt.Errorf("S3 endpoint %s: %w", endpoint.Host, err)
	}
	client.SetS3EnableDualstack(false) // Private endpoints of a VPC do not answer to the dual-stack names.
	return &s3{client: *client, credentials: creds, bucket: cfg.Bucket, storageClass: cfg.StorageClass}, nil
}

// Put uses one request. That takes up to 5 GiB, and unlike a multipart upload leaves nothing behind if the
// broker dies.
func (s *s3) Put(ctx context.Context, key string, body *Body) error {
	digest := md5.New() //nolint:gosec // See the import.
	if _, err := io.CopyBuffer(digest, body.Local, make([]byte, min(body.Size+1, 256<<10))); err != nil {
		return err
	}
	_, err := s.client.PutObject(ctx, s.bucket, key, body.ReadSeeker, body.Size,
		base64.StdEncoding.EncodeToString(digest.Sum(nil)), "",
		minio.PutObjectOptions{StorageClass: s.storageClass, DisableContentSha256: true})
	return s.explain(err)
}

func (s *s3) Get(ctx context.Context, key string, pos, n int64) (io.ReadCloser, error) {
	var options minio.GetObjectOptions
	if n != ToEnd {
		options.Set("Range", fmt.Sprintf("bytes=%d-%d", pos, pos+n-1))
	} else if pos > 0 {
		options.Set("Range", fmt.Sprintf("bytes=%d-", pos))
	}
	body, _, header, err := s.client.GetObject(ctx, s.bucket, key, options)
	if err != nil {
		return nil, s.explain(err)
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
	err := s.explain(s.client.RemoveObject(ctx, s.bucket, key, minio.RemoveObjectOptions{}))
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	return err
}

func (s *s3) List(ctx context.Context, folder string, fn func(key string)) error {
	for object := range s.client.ListObjectsIter(ctx, s.bucket, minio.ListObjectsOptions{Prefix: folder}) {
		if object.Err != nil {
			return s.explain(object.Err)
		}
		fn(object.Key)
	}
	return ctx.Err()
}

// explain adds the bucket and S3's error code. After a refusal, the next request gets fresh credentials.
func (s *s3) explain(err error) error {
	response := minio.ToErrorResponse(err)
	switch {
	case response.Code == "":
		return err
	case response.Code == minio.NoSuchKey:
		return fmt.Errorf("%w in bucket %s", ErrNotFound, s.bucket)
	case response.StatusCode == http.StatusForbidden, response.Code == "ExpiredToken":
		s.credentials.Expire()
	}
	return fmt.Errorf("bucket %s: %s (HTTP %d): %w", s.bucket, response.Code, response.StatusCode, err)
}
