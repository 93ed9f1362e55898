package txnclient

import (
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/txn"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
)

func TestVerificationsShareARequest(t *testing.T) {
	var got []kerr.Code
	item := func(id string) verifyItem {
		topics := appendPartition(appendPartition(appendPartition(nil, "t", 0), "u", 0), "t", 1)
		return verifyItem{&txn.AddPartitions{ID: id, Topics: topics}, func(codes Codes) { got = append(got, codes("t", 0)) }}
	}
	deferred := sendVerifications(func(req kmsg.Request) (kmsg.Response, error) {
		sent := req.(*kmsg.AddPartitionsToTxnRequest).Transactions
		if len(sent) != 2 || len(sent[0].Topics) != 2 || !slices.Equal(sent[0].Topics[0].Partitions, []int32{0, 1}) {
			t.Errorf("each id and each topic must appear once: %+v", sent)
		}
		return &kmsg.AddPartitionsToTxnResponse{Transactions: []kmsg.AddPartitionsToTxnResponseTransaction{{
			TransactionalID: "b", Topics: []kmsg.AddPartitionsToTxnResponseTransactionTopic{
				{Topic: "t", Partitions: make([]kmsg.AddPartitionsToTxnResponseTransactionTopicPartition, 1)},
			},
		}}}, nil
	}, []verifyItem{item("a"), item("a"), item("b")})
	if len(deferred) != 1 || !slices.Equal(got, []kerr.Code{kerr.NetworkException, kerr.None}) {
		t.Errorf("%d deferred, codes %v; an unanswered id must not count as verified", len(deferred), got)
	}
}

func TestMarkersWaitForTheImageThatElectedTheCoordinator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var image atomic.Pointer[meta.Image]
		image.Store(meta.Empty())
		publish := func(topic string, epoch int32) {
			id := meta.UUID{topic[0]}
			recs := [][]byte{record.AppendMetadata(nil, &record.Partition{TopicID: id, LeaderEpoch: epoch}, 0)}
			if image.Load().Topic(topic) == nil {
				recs = slices.Insert(recs, 0, record.AppendMetadata(nil, &record.Topic{Name: topic, TopicID: id}, 0))
			}
			img, _, err := image.Load().Apply(0, 1, 0, recs)
			if err != nil {
				t.Fatal(err)
			}
			image.Store(img)
		}
		events := make(chan string, 4)
		c := New(Config{
			Image: image.Load, Log: slog.New(slog.DiscardHandler),
			WriteLocal: func(_ *Marker, topic string, _ int32, done func(kerr.Code)) {
				events <- topic
				done(kerr.None)
			},
		})
		defer c.Close()
		publish(StateTopic, 4)
		m := &txn.Markers{ID: "x", Topics: appendPartition(appendPartition(nil, "deleted", 0), "t", 0)}
		c.WriteMarkers(t.Context(), m, 5, func(*txn.MarkersDone) { events <- "done" })
		time.Sleep(time.Second)
		publish("t", 0)
		publish(StateTopic, 5)
		for _, want := range []string{"t", "done"} {
			if got := <-events; got != want {
				t.Fatalf("got %q, want %q", got, want)
			}
		}
	})
}

func TestTheWaitForLocalAppendsIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Client
		hung := make(chan struct{})
		start := time.Now()
		for range 100 {
			c.awaitLocalAppends([]<-chan struct{}{hung})
		}
		if waited := time.Since(start); waited != maxLocalAppendWait {
			t.Errorf("waited %v for hung appends", waited)
		}
		close(hung)
		synctest.Wait()
		var slow []<-chan struct{}
		for i := range 20 {
			appended := make(chan struct{})
			time.AfterFunc(time.Duration(i)*maxLocalAppendWait*2/3, func() { close(appended) })
			slow = append(slow, appended)
		}
		start = time.Now()
		if c.awaitLocalAppends(slow); time.Since(start) != maxLocalAppendWait {
			t.Errorf("waited %v for slow appends", time.Since(start))
		}
		time.Sleep(time.Minute)
	})
}

func TestAFailedMarkerIsRetriedWhileAnotherWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var recs [][]byte
		for _, topic := range []string{StateTopic, "waits", "fails"} {
			id := meta.UUID{topic[0]}
			recs = append(recs, record.AppendMetadata(nil, &record.Topic{Name: topic, TopicID: id}, 0),
				record.AppendMetadata(nil, &record.Partition{TopicID: id}, 0))
		}
		img, _, err := meta.Empty().Apply(0, 1, 0, recs)
		if err != nil {
			t.Fatal(err)
		}
		var attempts, finished atomic.Int32
		c := New(Config{
			Image: func() *meta.Image { return img }, Log: slog.New(slog.DiscardHandler),
			WriteLocal: func(_ *Marker, topic string, _ int32, done func(kerr.Code)) {
				switch {
				case topic == "waits":
					time.AfterFunc(time.Minute, func() { done(kerr.None) })
				case attempts.Add(1) < 3:
					done(kerr.NotEnoughReplicas)
				default:
					done(kerr.None)
				}
			},
		})
		defer c.Close()
		m := &txn.Markers{ID: "x", Topics: appendPartition(appendPartition(nil, "waits", 0), "fails", 0)}
		c.WriteMarkers(t.Context(), m, 0, func(*txn.MarkersDone) { finished.Add(1) })
		for _, step := range []struct {
			after    time.Duration
			finished int32
		}{{time.Second, 0}, {2 * time.Minute, 1}} {
			if time.Sleep(step.after); attempts.Load() != 3 || finished.Load() != step.finished {
				t.Errorf("after %v: %d attempts, finished %d times", step.after, attempts.Load(), finished.Load())
			}
		}
	})
}
