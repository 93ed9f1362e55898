// Package seaweedfs runs an S3 server for the suites.
package seaweedfs

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// The server's only credentials and bucket.
const (
	KeyID  = "test"
	Secret = "testtest"
	Bucket = "kalda"
)

// weedProgram finds SeaweedFS on the PATH, or installs it from conda-forge.
func weedProgram(e *suite.Env) (string, error) {
	if path, err := exec.LookPath("weed"); err == nil {
		return path, nil
	}
	path := filepath.Join(launch.Cache(), "seaweedfs", "bin", "weed")
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	err := e.Run(e.Root, nil, "micromamba", "create", "-qy", "-p", filepath.Join(launch.Cache(), "seaweedfs"), "-c",
		"conda-forge", "seaweedfs")
	if err != nil {
		return "", fmt.Errorf("SeaweedFS's weed or micromamba must be on the PATH: %w", err)
	}
	return path, nil
}

// Start starts an S3 server on the loopback, with an empty bucket.
func Start(e *suite.Env) (address string) {
	weed, err := weedProgram(e)
	server := e.NewProcess("seaweedfs")
	identities := fmt.Sprintf(`{"identities":[{"name":"t","credentials":[{"accessKey":%q,"secretKey":%q}],`+
		`"actions":["Admin","Read","Write","List"]}]}`, KeyID, Secret)
	suite.Must(e.T, err, os.WriteFile(filepath.Join(server.Dir, "s3.json"), []byte(identities), 0o600))
	args := []string{
		weed, "server", "-dir=" + server.Dir, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false",
		"-master.volumeSizeLimitMB=1024", "-volume.max=64", "-s3", "-s3.port.iceberg=0", "-s3.config=s3.json",
	}
	var ports []int
	for _, service := range []string{"s3", "master", "volume", "filer"} {
		port, grpc := e.Port(), e.Port()
		args = append(args, fmt.Sprintf("-%s.port=%d", service, port), fmt.Sprintf("-%s.port.grpc=%d", service, grpc))
		ports = append(ports, port, grpc)
	}
	e.T.Cleanup(func() { // SeaweedFS creates a socket for each port, and is killed before it can remove them.
		for _, port := range ports {
			sockets, _ := filepath.Glob(fmt.Sprintf("/tmp/seaweedfs-*-%d.sock", port))
			for _, socket := range sockets {
				_ = os.Remove(socket)
			}
		}
	})
	address = fmt.Sprint("127.0.0.1:", ports[0])
	client, err := newS3Client(address)
	suite.Must(e.T, err, server.Spawn(nil, args...))
	suite.Must(e.T, server.Await(func() error { return client.MakeBucket(e.Ctx, Bucket, minio.MakeBucketOptions{}) }))
	return address
}

func newS3Client(address string) (*minio.Client, error) {
	return minio.New(address, &minio.Options{
		Creds: credentials.NewStaticV4(KeyID, Secret, ""), Region: "us-east-1", MaxRetries: 1,
	})
}

// CountObjects counts the objects in the bucket.
func CountObjects(e *suite.Env, address string) (n int, err error) {
	client, err := newS3Client(address)
	if err != nil {
		return 0, err
	}
	for object := range client.ListObjectsIter(e.Ctx, Bucket, minio.ListObjectsOptions{Recursive: true}) {
		n, err = n+1, errors.Join(err, object.Err)
	}
	return n, err
}
