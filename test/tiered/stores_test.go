//go:build processes

package tiered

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

// aivenJars are Apache Kafka 4.3.1 with Aiven's plug-in, which does not start on 4.4.0.
const aivenJars = "kafka-aiven"

// tieringProperties make copies and local deletions follow a write within seconds.
const tieringProperties = `remote.log.storage.system.enable=true
remote.log.manager.task.interval.ms=500
remote.log.metadata.manager.listener.name=PLAINTEXT
rlmm.config.remote.log.metadata.topic.num.partitions=3
log.retention.check.interval.ms=500
log.initial.task.delay.ms=500
log.segment.delete.delay.ms=500
`

// aivenProperties name the plug-in's file back end. Kalda takes them unchanged.
func aivenProperties(root string) string {
	return `remote.log.storage.manager.class.name=io.aiven.kafka.tieredstorage.RemoteStorageManager
rsm.config.storage.backend.class=io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage
rsm.config.key.prefix=cluster/
rsm.config.storage.root=` + root + "\n"
}

const s3Key, s3Secret, s3Bucket = "test", "testtest", "kalda"

func s3Properties(address string) string {
	return fmt.Sprintf("kalda.remote.storage.url=s3://%s/cluster\nkalda.remote.storage.s3.endpoint=http://%s\n"+
		"kalda.remote.storage.s3.access.key.id=%s\nkalda.remote.storage.s3.secret.access.key=%s\n",
		s3Bucket, address, s3Key, s3Secret)
}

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

// startSeaweedFS starts an S3 server on the loopback, with an empty bucket.
func startSeaweedFS(e *suite.Env) (address string) {
	weed, err := weedProgram(e)
	server := e.NewProcess("seaweedfs")
	identities := fmt.Sprintf(`{"identities":[{"name":"t","credentials":[{"accessKey":%q,"secretKey":%q}],`+
		`"actions":["Admin","Read","Write","List"]}]}`, s3Key, s3Secret)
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
	suite.Must(e.T, server.Await(func() error { return client.MakeBucket(e.Ctx, s3Bucket, minio.MakeBucketOptions{}) }))
	return address
}

func newS3Client(address string) (*minio.Client, error) {
	return minio.New(address, &minio.Options{
		Creds: credentials.NewStaticV4(s3Key, s3Secret, ""), Region: "us-east-1", MaxRetries: 1,
	})
}

func countS3Objects(e *suite.Env, address string) (n int, err error) {
	client, err := newS3Client(address)
	if err != nil {
		return 0, err
	}
	for object := range client.ListObjectsIter(e.Ctx, s3Bucket, minio.ListObjectsOptions{Recursive: true}) {
		n, err = n+1, errors.Join(err, object.Err)
	}
	return n, err
}
