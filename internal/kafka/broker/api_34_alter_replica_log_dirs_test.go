package broker

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/broker/dynconfig"
	"github.com/kalda/kalda/internal/kafka/logdirs"
)

// startWithTwoDirs starts a broker with two log directories.
func startWithTwoDirs(t *testing.T) *fixture {
	f := &fixture{t: t, logs: new(logBuffer), ctl: &fakeController{next: 4000}, dirs: []string{
		t.TempDir(),
		t.TempDir(),
	}}
	f.run()
	t.Cleanup(func() { f.stop() })
	return f
}

// alterDirs requests moves of the form "TOPIC-PARTITION=DIRECTORY", and returns "TOPIC-PARTITION=ERROR" for
// each.
func (f *fixture) alterDirs(c *rawConn, moves ...string) (out []string) {
	req := kmsg.NewPtrAlterReplicaLogDirsRequest()
	for _, m := range moves {
		tp, dir, _ := strings.Cut(m, "=")
		at := strings.LastIndexByte(tp, '-')
		t := kmsg.NewAlterReplicaLogDirsRequestDirTopic()
		t.Topic, t.Partitions = tp[:at], []int32{int32(tp[at+1] - '0')}
		d := kmsg.NewAlterReplicaLogDirsRequestDir()
		d.Dir, d.Topics = dir, []kmsg.AlterReplicaLogDirsRequestDirTopic{t}
		req.Dirs = append(req.Dirs, d)
	}
	for _, t := range roundTrip[*kmsg.AlterReplicaLogDirsResponse](c, req, 2).Topics {
		for _, p := range t.Partitions {
			out = append(out, fmt.Sprintf("%s-%d=%s", t.Topic, p.Partition, kerr.Code(p.ErrorCode)))
		}
	}
	return out
}

func TestAlterReplicaLogDirs(t *testing.T) {
	f := startWithTwoDirs(t)
	f.topic("a", 2)
	f.apply(&record.Topic{Name: "far", TopicID: topicID("far")}, &record.Partition{
		TopicID: topicID("far"), Leader: 2, Replicas: []record.NodeID{2}, ISR: []record.NodeID{2},
		Directories: []record.UUID{{}},
	})
	c := f.dial()
	one, two, long := f.dirs[0], f.dirs[1], strings.Repeat("x", 230)
	got := f.alterDirs(c, "a-0=elsewhere", "a-1="+one, "a-1="+two, "a-7="+one, "far-0="+one, "late-0="+two,
		"late-1="+two, "late-2="+two, long+"-0="+one)
	if want := "[a-0=LOG_DIR_NOT_FOUND a-1=NONE a-7=UNKNOWN_TOPIC_OR_PARTITION far-0=REPLICA_NOT_AVAILABLE " +
		"late-0=UNKNOWN_TOPIC_OR_PARTITION late-1=UNKNOWN_TOPIC_OR_PARTITION late-2=UNKNOWN_TOPIC_OR_PARTITION " +
		long + "-0=INVALID_TOPIC_EXCEPTION]"; fmt.Sprint(got) != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	f.topic("late", 3)
	for n := range int32(3) {
		if p := f.Partition("late", n); logdirs.DirOf(p).Path() != two {
			t.Errorf("%s was requested in %s but is in %s", p, two, logdirs.DirOf(p).Path())
		}
	}
	f.Broker.LogDirs().Dirs()[0].TakeOffline(syscall.EIO)
	if got := f.alterDirs(c, "late-0="+one); got[0] != "late-0=KAFKA_STORAGE_ERROR" {
		t.Error(got)
	}
}

// A replica can be written and read while it moves, and DescribeLogDirs reports the lag of the future
// replica.
func TestReplicaIsUsableWhileItMoves(t *testing.T) {
	f := startWithTwoDirs(t)
	f.topic("t", 1)
	p := f.Partition("t", 0)
	to := f.dirs[0]
	if logdirs.DirOf(p).Path() == to {
		to = f.dirs[1]
	}
	cl := f.client(kgo.DefaultProduceTopic("t"), kgo.ConsumeTopics("t"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.ProducerBatchCompression(kgo.NoCompression())) // The move's first step must not copy everything.
	sent := 0
	produce := func(n int) {
		t.Helper()
		var recs []*kgo.Record
		for range n {
			recs = append(recs, &kgo.Record{Value: fmt.Appendf(nil, "%d %s", sent, strings.Repeat("x", 10000))})
			sent++
		}
		if err := cl.ProduceSync(f.ctx(), recs...).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	produce(500)
	const rate = "replica.alter.log.dirs.io.max.bytes.per.second"
	f.apply(setConfig(meta.ConfigBroker, "1", rate, "0"))
	c := f.dial()
	f.alterDirs(c, "t-0="+to)
	where := func() (now string, lag int64, future bool) {
		for _, d := range roundTrip[*kmsg.DescribeLogDirsResponse](c, kmsg.NewPtrDescribeLogDirsRequest(), 4).Dirs {
			for _, topic := range d.Topics {
				if topic.Partitions[0].IsFuture {
					lag, future = topic.Partitions[0].OffsetLag, true
				} else {
					now += d.Dir
				}
			}
		}
		return now, lag, future
	}
	produce(10)
	if now, lag, future := where(); now == to || !future || lag < 10 {
		t.Errorf("the replica is in %s; future replica: %v, with a lag of %d", now, future, lag)
	}
	f.apply(setConfig(meta.ConfigBroker, "1", rate, "1000000000"))
	for now := ""; now != to; now, _, _ = where() {
		produce(3)
	}
	produce(3)
	for got := 0; got < sent; {
		fetched := cl.PollFetches(f.ctx())
		if err := fetched.Err(); err != nil {
			t.Fatal(err)
		}
		fetched.EachRecord(func(r *kgo.Record) {
			if int(r.Offset) != got || !strings.HasPrefix(string(r.Value), fmt.Sprint(got, " ")) {
				t.Fatalf("at offset %d, after %d: %.10s", r.Offset, got, r.Value)
			}
			got++
		})
	}
}

func TestCordonedDirectory_SpelledAsInLogDirs(t *testing.T) {
	f := startWithTwoDirs(t)
	one := f.dirs[0]
	t.Chdir(filepath.Dir(one))
	f.apply(&record.FeatureLevel{Name: meta.FeatureMetadata, Level: 33})
	for _, entry := range []string{one + "/", filepath.Base(one), "./" + filepath.Base(one) + "/"} {
		c := []dynconfig.Change{{
			Kind: kmsg.ConfigResourceTypeBroker, Name: "1", Keys: []dynconfig.KeyChange{{Name: "cordoned.log.dirs", Value: &entry}},
		}}
		if f.settings.DecideLocalChanges(authorizer.Session{}, c, true); c[0].Decided {
			t.Errorf("%q is refused: %+v", entry, c)
		}
		f.apply(setConfig(meta.ConfigBroker, "1", "cordoned.log.dirs", entry))
		for _, d := range f.LogDirs().Dirs() {
			if d.Cordoned() != (d.Path() == one) {
				t.Errorf("with %q, %s is cordoned: %t", entry, d.Path(), d.Cordoned())
			}
		}
	}
}

// A cordoned directory keeps its replicas, but gets no new ones.
func TestCordonedDirectory(t *testing.T) {
	f := startWithTwoDirs(t)
	one, two := f.dirs[0], f.dirs[1]
	f.apply(&record.FeatureLevel{Name: meta.FeatureMetadata, Level: 33},
		setConfig(meta.ConfigBroker, "1", "cordoned.log.dirs", one))
	f.topic("t", 5)
	for n := range int32(5) {
		if p := f.Partition("t", n); logdirs.DirOf(p).Path() != two {
			t.Errorf("%s is in %s", p, logdirs.DirOf(p).Path())
		}
	}
	c := f.dial()
	if got := f.alterDirs(c, "t-0="+one); got[0] != "t-0=INVALID_REPLICA_ASSIGNMENT" {
		t.Error(got)
	}
	for _, d := range roundTrip[*kmsg.DescribeLogDirsResponse](c, kmsg.NewPtrDescribeLogDirsRequest(), 5).Dirs {
		if d.IsCordoned != (d.Dir == one) {
			t.Errorf("%s: cordoned %v", d.Dir, d.IsCordoned)
		}
	}
	for value, want := range map[string]string{
		one + "," + two: "", "*": "", "": "",
		one + ",/x,/y": "requirement failed: All entries in cordoned.log.dirs must be present in log.dirs or " +
			"log.dir. Missing entries : /x, /y",
		"*," + one: "requirement failed: When cordoned.log.dirs is set to *, it must not contain other values",
	} {
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		key := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		key.Name, key.Value = "cordoned.log.dirs", &value
		r := kmsg.NewIncrementalAlterConfigsRequestResource()
		r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeBroker, "1"
		r.Configs = append(r.Configs, key)
		req.Resources, req.ValidateOnly = append(req.Resources, r), true
		resp := roundTrip[*kmsg.IncrementalAlterConfigsResponse](c, req, 1)
		got := ""
		if len(resp.Resources) > 0 && resp.Resources[0].ErrorMessage != nil {
			got = *resp.Resources[0].ErrorMessage
		}
		if want == "" {
			want = "The controller did not answer." // It was forwarded, and the fake ignores it.
		}
		if got != want {
			t.Errorf("%q: %q, want %q", value, got, want)
		}
	}
}
