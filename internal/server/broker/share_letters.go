package broker

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/share"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/server/partition"
)

// A share group may have a dead-letter topic (KIP-1191): a record that it gives up is archived only after a
// letter about it is there. The letter says which record it was and why it was given up, and may have its key
// and value. What can't be written is logged and the record archived all the same, as Apache does it: a bad
// dead-letter topic must not stop the group.
//
// A letter may come twice, when a leader that was killed had written it and not yet said so.

// posts are the letters under way, by share partition.
type posts struct {
	mu     sync.Mutex
	of     map[share.Key]*post
	closed bool
}

// post is one share partition's, in order. A goroutine writes them and ends with the last, so that a topic
// that doesn't take any keeps nobody else's waiting.
type post struct {
	s       *sharedPartition // the newest: the group may come back before its letters are written
	letters []share.Letter
}

// post sends letters, but those that are under way already.
func (s *sharedPartition) post(letters []share.Letter) {
	if len(letters) == 0 {
		return
	}
	all := &s.g.posts
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.closed {
		return // the next leader finds them
	}
	p := all.of[s.key]
	if p == nil {
		p = &post{}
		all.of[s.key] = p
		s.g.b.wg.Go(func() { s.g.deliver(s.key, p) })
	}
	p.s = s
	for _, l := range letters {
		p.add(l)
	}
}

// add takes what isn't there yet of a letter.
func (p *post) add(l share.Letter) {
	for known := p.letters; l.First <= l.Last; {
		part := l
		for _, x := range known {
			switch {
			case x.First <= part.First && part.First <= x.Last:
				part.Last = part.First - 1
				l.First = max(l.First, x.Last+1)
			case x.First > part.First:
				part.Last = min(part.Last, x.First-1)
			}
		}
		if part.First <= part.Last {
			p.letters = append(p.letters, part)
			l.First = part.Last + 1
		}
	}
}

func (all *posts) close() {
	all.mu.Lock()
	all.closed = true
	all.mu.Unlock()
}

func (g *shareGroups) deliver(key share.Key, p *post) {
	for {
		g.posts.mu.Lock()
		if !p.s.leads() {
			p.letters = nil // the new leader writes them
		}
		s, letters := p.s, p.letters
		if len(letters) == 0 || g.posts.closed {
			delete(g.posts.of, key)
			g.posts.mu.Unlock()
			return
		}
		g.posts.mu.Unlock()
		w := letterWriter{b: g.b, s: s, log: originals{logger: g.b.log, p: s.p}}
		err := w.write(letters)
		w.log.close()
		if err != nil && g.b.stopping() {
			return // the next leader writes them
		}
		if err != nil {
			g.b.log.Error("records that a share group gave up aren't in its dead-letter topic", "group", key.Group,
				"partition", s.p.String(), "first", letters[0].First, "last", letters[len(letters)-1].Last, "error", err)
		}
		for s != nil {
			s.bury(letters)
			s = g.delivered(p, s, len(letters))
		}
	}
}

// delivered takes the first n letters out, which s has buried; or it returns a newer view of the partition,
// which has to bury them, too.
func (g *shareGroups) delivered(p *post, s *sharedPartition, n int) *sharedPartition {
	g.posts.mu.Lock()
	defer g.posts.mu.Unlock()
	if p.s != s {
		return p.s
	}
	p.letters = p.letters[n:]
	return nil
}

// bury has records archived that letters were about. It waits until that is remembered, or can't be.
func (s *sharedPartition) bury(letters []share.Letter) {
	for {
		s.mu.Lock()
		plan := s.core.Bury(letters)
		s.mu.Unlock()
		if plan == nil {
			return
		}
		told := make(chan kerr.Code, 1)
		s.remember(plan, func(o shareOutcome) { told <- o.code })
		if <-told != kerr.CoordinatorNotAvailable || !s.g.b.pause(shareRetry) {
			return
		}
	}
}

// pause waits; false: the node stops.
func (b *Broker) pause(d time.Duration) bool {
	select {
	case <-b.stop:
		return false
	case <-time.After(d):
		return true
	}
}

// letterWriter writes letters to a dead-letter topic, in batches as large as it takes.
type letterWriter struct {
	b     *Broker
	s     *sharedPartition
	log   originals
	rules config.LetterConfig
	wrong string // with rules
	to    *Partition
	now   int64
	recs  []batch.Record
	size  int
	spare []byte // to measure records in
}

func (w *letterWriter) write(letters []share.Letter) error {
	if code := w.b.insist(w.find); code != kerr.None {
		return w.failed(code)
	}
	for i := range letters {
		l := &letters[i]
		for at := l.First; at <= l.Last; at++ {
			if err := w.add(l, at); err != nil {
				return err
			}
		}
	}
	return w.flush()
}

func (w *letterWriter) failed(code kerr.Code) error {
	if w.wrong != "" {
		return errors.New(w.wrong)
	}
	return fmt.Errorf("write to %s: %w", w.rules.Topic, code)
}

// How often something is tried that may only fail now, and the pause after the first time, which doubles.
const (
	letterTries = 5
	letterPause = time.Second
)

func (b *Broker) insist(try func() kerr.Code) kerr.Code {
	for n := 1; ; n++ {
		code := try()
		if code == kerr.None || !code.Retriable() || n == letterTries || !b.pause(letterPause<<(n-1)) {
			return code
		}
	}
}

// find finds the partition that takes the letters, as the group is configured now. The topic is made if it is
// missing.
func (w *letterWriter) find() kerr.Code {
	w.rules = w.b.shares.rules(w.s.key.Group).Letters
	topic := w.rules.Topic
	if w.wrong = w.b.mayTake(w.s.key.Group, &w.rules); w.wrong != "" {
		return kerr.InvalidConfig
	}
	n := partitionsOf(w.b.Image(), topic)
	if n == 0 {
		if code := w.b.makeLetterTopic(topic); code != kerr.None && code != kerr.TopicAlreadyExists {
			return code
		}
		n = partitionsOf(w.b.Image(), topic)
	}
	if n > 0 {
		w.to = w.b.Partition(topic, w.s.p.Number()%n)
	}
	if w.to == nil || !w.to.IsLeader() {
		return kerr.NotLeaderOrFollower
	}
	return kerr.None
}

// mayTake says why a group's dead letters may not go where they should, "" if they may. Topics must be meant
// for it: members of the group may have no right to write there. The texts are Apache's.
func (b *Broker) mayTake(group string, c *config.LetterConfig) string {
	img := b.Image()
	there := img.Topic(c.Topic) != nil
	switch of := "share group: " + group + ", topic: " + c.Topic; {
	case c.Topic == "":
		return "Configured DLQ topic name in share group: " + group + " is empty."
	case strings.HasPrefix(c.Topic, "__"):
		return "Configured DLQ topic name in " + of + " cannot start with __."
	case !strings.HasPrefix(c.Topic, c.Prefix):
		return "Configured DLQ topic name does not comply with the DLQ topic prefix in " + of + ", prefix: " +
			c.Prefix + "."
	case there && !b.topicConfig(img, c.Topic).DeadLetters:
		return "DLQ is not enabled on configured DLQ topic for " + of + "."
	case !there && !c.Create:
		return "DLQ topic does not exist and auto create is disabled on cluster for " + of + "."
	}
	return ""
}

// makeLetterTopic has the controller make a dead-letter topic. Its times are those of the letters, whatever
// the cluster's default is.
func (b *Broker) makeLetterTopic(name string) kerr.Code {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.SetVersion(7)
	req.TimeoutMillis = 30_000
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = name, -1, -1
	for _, kv := range [][2]string{
		{"errors.deadletterqueue.group.enable", "true"}, {"message.timestamp.type", "CreateTime"},
	} {
		c := kmsg.NewCreateTopicsRequestTopicConfig()
		c.Name, c.Value = kv[0], &kv[1]
		t.Configs = append(t.Configs, c)
	}
	req.Topics = append(req.Topics, t)
	told := make(chan kerr.Code, 1)
	b.cfg.Forward.Forward(req, Origin{Principal: "User:ANONYMOUS"}, func(resp kmsg.Response) {
		code := kerr.UnknownServerError
		if r, ok := resp.(*kmsg.CreateTopicsResponse); ok && len(r.Topics) == 1 {
			code = kerr.Code(r.Topics[0].ErrorCode)
		}
		told <- code
	})
	select {
	case code := <-told:
		return code
	case <-b.stop:
		return kerr.RequestTimedOut
	}
}

// add puts a letter about the record at an offset into the batch, which is sent if it is full.
func (w *letterWriter) add(l *share.Letter, at int64) error {
	r := batch.Record{Headers: w.headers(l, at)}
	most := w.to.Config().Batch.MaxBytes
	if w.rules.Copy {
		r.Key, r.Value = w.log.at(batch.Offset(at))
		if batch.HeaderSize+w.measure(&r) > most {
			r.Key, r.Value = nil, nil
		}
	}
	if w.recs != nil && w.size+w.measure(&r) > most {
		if err := w.flush(); err != nil {
			return err
		}
	}
	if w.recs == nil {
		w.now, w.size = w.b.cfg.Now().UnixMilli(), batch.HeaderSize
	}
	r.OffsetDelta = int32(len(w.recs))
	w.size += w.measure(&r) + 4 // the delta may take so much more than what was measured
	w.recs = append(w.recs, r)
	return nil
}

func (w *letterWriter) measure(r *batch.Record) int {
	w.spare = batch.AppendRecord(w.spare[:0], r)
	return len(w.spare)
}

// headers are Apache's, in its order.
func (w *letterWriter) headers(l *share.Letter, at int64) []batch.Header {
	why := "Offset delivery count exceeded the threshold."
	if l.Rejected {
		why = "Offset rejected by client."
	}
	text := func(key string, value any) batch.Header {
		return batch.Header{Key: "__dlq.errors." + key, Value: fmt.Append(nil, value)}
	}
	return []batch.Header{
		text("topic", w.s.p.Topic()), text("partition", w.s.p.Number()), text("offset", at), text("group",
			w.s.key.Group),
		text("delivery.count", l.Deliveries), text("message", why),
	}
}

// flush appends the batch and waits until it is committed.
func (w *letterWriter) flush() error {
	recs := w.recs
	w.recs = nil
	w.log.close() // this may take long, and who decodes a large batch waits for another's to be freed
	raw, err := batch.Build(nil, batch.NoProducer(0, 0, w.now), recs)
	if err != nil {
		return fmt.Errorf("make a batch of letters: %w", err)
	}
	m := w.b.shares.metricsOf(w.s.key.Group)
	code := w.b.insist(func() kerr.Code {
		if code := w.find(); code != kerr.None {
			return code
		}
		m.LetterBatches.Inc()
		return w.append(raw)
	})
	if code != kerr.None {
		m.LetterFailures.Inc()
		return w.failed(code)
	}
	m.Letters.Add(int64(len(recs)))
	return nil
}

func (w *letterWriter) append(raw []byte) kerr.Code {
	var n partition.Notifications
	a := w.to.AppendClient(raw, partition.AppendOptions{AcksAll: true, NowMs: w.b.cfg.Now().UnixMilli()}, &n)
	n.Wake()
	if a.Code != kerr.None {
		return a.Code
	}
	told := make(chan kerr.Code, 1)
	w.to.Await(a.Epoch, a.End, func(code kerr.Code) { told <- code })
	select {
	case code := <-told:
		return code
	case <-w.b.stop:
		return kerr.RequestTimedOut
	}
}

// originals reads records of a partition one after the other.
type originals struct {
	logger *slog.Logger
	p      *Partition
	v      batch.View // the batch that was read last
	r      batch.Reader
	rec    batch.Record
	have   bool // rec is one of it
}

// at is the key and the value of the record at an offset, which must grow from call to call. Both are nil if
// the log doesn't have it any more.
func (o *originals) at(offset batch.Offset) (key, value []byte) {
	if o.v == nil || o.v.LastOffset() < offset {
		if err := o.load(offset); err != nil {
			o.logger.Warn("a letter comes without its record", "partition", o.p.String(), "offset", offset,
				"error", err)
		}
	}
	for o.have && o.v.BaseOffset()+batch.Offset(o.rec.OffsetDelta) < offset {
		o.have = o.r.Next(&o.rec)
	}
	if !o.have || o.v.BaseOffset()+batch.Offset(o.rec.OffsetDelta) > offset {
		return nil, nil
	}
	return bytes.Clone(o.rec.Key), bytes.Clone(o.rec.Value)
}

// load reads the batch that an offset is in, or the next one.
func (o *originals) load(offset batch.Offset) error {
	o.close()
	log := o.p.Log()
	if log == nil {
		return kerr.KafkaStorageError
	}
	s, err := log.Read(offset, o.p.HW(), 0, true)
	if err != nil || s.Len() == 0 {
		return err
	}
	defer s.Release()
	if o.v, err = s.AppendTo(nil); err == nil {
		o.r, err = o.v.Records(&o.p.Config().Codec)
	}
	if err != nil {
		o.v = nil
		return err
	}
	o.have = o.r.Next(&o.rec)
	return o.r.Err()
}

func (o *originals) close() {
	o.r.Close()
	o.v, o.have = nil, false
}
