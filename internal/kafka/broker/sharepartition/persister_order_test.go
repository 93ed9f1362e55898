package sharepartition

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
)

func TestAReadWaitsForAWriteThatIsBeingRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		img, _, err := meta.Empty().Apply(0, 1, 0, [][]byte{
			record.AppendMetadata(nil, &record.Topic{Name: StateTopic, TopicID: meta.UUID{1}}, 0),
			record.AppendMetadata(nil, &record.Partition{TopicID: meta.UUID{1}}, 0),
		})
		if err != nil {
			t.Fatal(err)
		}
		loaded, served := time.Now().Add(time.Second), make(chan string, 3)
		p := NewPersister(PersisterConfig{
			Image: func() *meta.Image { return img }, Log: slog.New(slog.DiscardHandler),
			RetryTimeout: time.Minute,
			SubmitLocal: func(key *share.Key, in share.Input, done func(*share.Answer)) {
				if time.Now().Before(loaded) {
					done(in.Reject(kerr.CoordinatorLoadInProgress))
					return
				}
				served <- fmt.Sprintf("%T %s", in, key.Group)
				done(&share.Answer{})
			},
		})
		defer p.Close()
		g, other, ignore := share.Key{Group: "g"}, share.Key{Group: "other"}, func(*share.Answer) {}
		p.Submit(g, &share.Write{Key: g}, ignore)
		time.Sleep(time.Second)
		p.Submit(g, &share.Read{Key: g}, ignore)
		p.Submit(other, &share.Read{Key: other}, ignore)
		got := []string{<-served, <-served, <-served}
		if !slices.Equal(got, []string{"*share.Read other", "*share.Write g", "*share.Read g"}) {
			t.Errorf("served %q", got)
		}
	})
}
