//go:build processes

package tiered

import (
	"fmt"

	"github.com/kalda/kalda/test/seaweedfs"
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

func s3Properties(address string) string {
	return fmt.Sprintf("kalda.remote.storage.url=s3://%s/cluster\nkalda.remote.storage.s3.endpoint=http://%s\n"+
		"kalda.remote.storage.s3.access.key.id=%s\nkalda.remote.storage.s3.secret.access.key=%s\n",
		seaweedfs.Bucket, address, seaweedfs.KeyID, seaweedfs.Secret)
}
