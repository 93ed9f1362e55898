package admin

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestWriteLogDir(t *testing.T) {
	part := func(n int32) kmsg.DescribeLogDirsResponseDirTopicPartition {
		return kmsg.DescribeLogDirsResponseDirTopicPartition{Partition: n, Size: 5}
	}
	topics := []kmsg.DescribeLogDirsResponseDirTopic{
		{Topic: "a", Partitions: []kmsg.DescribeLogDirsResponseDirTopicPartition{part(0), part(1)}},
		{Topic: "b", Partitions: []kmsg.DescribeLogDirsResponseDirTopicPartition{part(0)}},
	}
	var b strings.Builder
	writeLogDir(&b, &kmsg.DescribeLogDirsResponseDir{Dir: "/d", Topics: topics}, []string{"a"})
	writeLogDir(&b, &kmsg.DescribeLogDirsResponseDir{Dir: "/e", ErrorCode: 56}, nil)
	want := `{"partitions":[{"partition":"a-0","size":5,"offsetLag":0,"isFuture":false},` +
		`{"partition":"a-1","size":5,"offsetLag":0,"isFuture":false}],"error":null,"logDir":"/d"}` +
		`{"partitions":[],"error":"org.apache.kafka.common.errors.KafkaStorageException","logDir":"/e"}`
	if b.String() != want {
		t.Error(b.String())
	}
}
