//go:build long

package node

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
)

// anybody asks for things in an order that no client would, with ids, epochs and offsets that earlier answers
// gave, or that are next to them.
type anybody struct {
	g      *target
	chance *rand.Rand
	conn   *rpcConn

	seen map[string][]reflect.Value // what answers had in fields of a name, the newest last
	ids  []somebody                 // whom it was taken for, the newest last
	as   somebody                   // who it is in this request
}

// somebody is a member of a group or a producer: what requests call by the names of sameName.
type somebody map[string]any

var sameName = map[string]string{
	"Group": "group", "GroupID": "group", "MemberID": "member", "MemberEpoch": "epoch", "Generation": "epoch",
	"TransactionalID": "txn", "TransactionID": "txn", "ProducerID": "producer", "ProducerEpoch": "producer epoch",
	"ShareSessionEpoch": "session",
}

// put sets a field to what is known of it.
func (id somebody) put(name string, v reflect.Value) bool {
	known, ok := id[sameName[name]]
	if !ok {
		return false
	}
	if v.Kind() == reflect.Pointer {
		v.Set(reflect.New(v.Type().Elem()))
		v = v.Elem()
	}
	if is := reflect.ValueOf(known); is.CanConvert(v.Type()) && is.Kind() != reflect.String == v.CanInt() {
		v.Set(is.Convert(v.Type()))
	}
	return true
}

// take learns from the fields of a request or of its answer who was asking.
func (id somebody) take(v reflect.Value) {
	for i := range v.NumField() {
		name, f := sameName[v.Type().Field(i).Name], v.Field(i)
		if f.Kind() == reflect.Pointer && !f.IsNil() {
			f = f.Elem()
		}
		if name != "" && f.Kind() != reflect.Pointer {
			id[name] = f.Interface()
		}
	}
}

// notFor are APIs whose purpose is to stop the node, or to change how it answers.
var notFor = map[kmsg.Key]bool{
	kmsg.UnregisterBroker: true, kmsg.ControlledShutdown: true, kmsg.AlterClientQuotas: true,
	kmsg.RemoveRaftVoter: true, kmsg.IncrementalAlterConfigs: true, kmsg.AlterConfigs: true,
}

// often are APIs that change what groups and transactions are.
var often = map[kmsg.Key]bool{
	kmsg.Produce: true, kmsg.JoinGroup: true, kmsg.SyncGroup: true, kmsg.InitProducerID: true, kmsg.EndTxn: true,
	kmsg.AddPartitionsToTxn: true, kmsg.AddOffsetsToTxn: true, kmsg.TxnOffsetCommit: true, kmsg.OffsetCommit: true,
	kmsg.ConsumerGroupHeartbeat: true, kmsg.ShareGroupHeartbeat: true, kmsg.ShareFetch: true,
	kmsg.ShareAcknowledge: true, kmsg.StreamsGroupHeartbeat: true,
}

// meant are texts of which only one makes sense.
var meant = map[string]string{"ProtocolType": "consumer", "ServerAssignor": "uniform"}

var (
	words  = []string{"a", "b", "g", "x", "y", "m", ""}
	epochs = []int64{0, 1, -1, 2, -2, 3, 5}
)

func pick[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }

// make fills v, a field of that name, with something that may make sense there.
func (a *anybody) make(name string, v reflect.Value) {
	if a.chance.IntN(16) > 0 && a.as.put(name, v) {
		return
	}
	if known := a.seen[v.Type().String()+name]; len(known) > 0 && a.chance.IntN(4) > 0 {
		v.Set(pick(a.chance, known))
		if v.CanInt() && a.chance.IntN(8) == 0 {
			v.SetInt(v.Int() + pick(a.chance, epochs))
		}
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() && f.Name != "UnknownTags" && f.Name != "Version" {
				a.make(f.Name, v.Field(i))
			}
		}
	case reflect.Slice:
		if name == "Records" {
			v.SetBytes(a.records())
			return
		}
		n := pick(a.chance, []int{1, 1, 1, 2, 0})
		v.Set(reflect.MakeSlice(v.Type(), n, n))
		for i := range n {
			a.make(name, v.Index(i))
		}
	case reflect.Pointer:
		if a.chance.IntN(4) > 0 {
			v.Set(reflect.New(v.Type().Elem()))
			a.make(name, v.Elem())
		}
	case reflect.String:
		v.SetString(pick(a.chance, words))
		if text := meant[name]; text != "" {
			v.SetString(text)
		}
	case reflect.Bool:
		v.SetBool(a.chance.IntN(2) == 0)
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		v.SetInt(a.number(name))
	}
}

func (a *anybody) number(name string) int64 {
	switch {
	case strings.HasPrefix(name, "MaxWait"):
		return int64(a.chance.IntN(20))
	case name == "SessionTimeoutMillis", name == "RebalanceTimeoutMillis":
		return 6000
	case strings.HasSuffix(name, "Millis"):
		return pick(a.chance, []int64{6000, 10, 1000, 60000, -1})
	case strings.HasSuffix(name, "Bytes"), name == "MaxRecords", name == "BatchSize":
		return pick(a.chance, []int64{1 << 20, 100, 0})
	case strings.HasPrefix(name, "Partition"):
		return pick(a.chance, []int64{0, 1, 0, 1, 2, -1})
	case name == "Acks":
		return pick(a.chance, []int64{-1, 1, -1, 0})
	}
	return pick(a.chance, epochs)
}

// records are a batch of some producer's.
func (a *anybody) records() []byte {
	m := batch.Meta{ProducerID: -1, ProducerEpoch: -1, BaseSequence: -1, BaseTimestamp: time.Now().UnixMilli()}
	if known := a.seen["int64ProducerID"]; len(known) > 0 && a.chance.IntN(4) > 0 {
		m.ProducerID, m.ProducerEpoch, m.BaseSequence = pick(a.chance, known).Int(), 0, int32(a.chance.IntN(3))
		if known := a.seen["int16ProducerEpoch"]; len(known) > 0 {
			m.ProducerEpoch = int16(pick(a.chance, known).Int())
		}
		m.Transactional = a.chance.IntN(3) > 0
	}
	if id, ok := a.as["producer"].(int64); ok {
		epoch, _ := a.as["producer epoch"].(int16)
		m.ProducerID, m.ProducerEpoch = id, epoch
	}
	raw, err := batch.Build(nil, m, []batch.Record{{Key: []byte(pick(a.chance, words)), Value: []byte("v")}})
	if err != nil {
		panic(err)
	}
	return raw
}

// learn remembers what an answer says.
func (a *anybody) learn(name string, v reflect.Value) {
	const most = 5
	switch {
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() && f.Name != "UnknownTags" {
				a.learn(f.Name, v.Field(i))
			}
		}
		return
	case v.Kind() == reflect.Pointer:
		if !v.IsNil() {
			a.learn(name, v.Elem())
		}
		return
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8:
		for i := range min(v.Len(), 3) {
			a.learn(name, v.Index(i))
		}
		return
	case strings.Contains(name, "Error") || strings.HasSuffix(name, "Millis") || name == "Records":
		return
	}
	at := v.Type().String() + name
	a.seen[at] = append(a.seen[at], v)
	if n := len(a.seen[at]); n > most {
		a.seen[at] = a.seen[at][n-most:]
	}
}

// ask sends one request. An answer may be long in coming: then another connection goes on.
func (a *anybody) ask(req kmsg.Request) error {
	if a.conn == nil || a.conn.broken() {
		c, err := dialRPC(a.g.t.Context(), a.g.n.Addr("PLAINTEXT").String(), "anybody")
		if err != nil {
			return err
		}
		a.conn = c
	}
	select {
	case r := <-sent(a.conn, req):
		if r.err != nil && !errors.Is(r.err, errConnClosed) {
			return fmt.Errorf("%T: %w", req, r.err)
		}
		if r.err == nil {
			a.learn("", reflect.ValueOf(r.resp))
			a.remember(reflect.ValueOf(req).Elem(), reflect.ValueOf(r.resp).Elem())
		}
	case <-time.After(100 * time.Millisecond):
		a.conn.fail(os.ErrDeadlineExceeded)
	}
	return nil
}

// remember keeps whom an answer without an error was for.
func (a *anybody) remember(req, resp reflect.Value) {
	if code := resp.FieldByName("ErrorCode"); !code.IsValid() || code.Int() != 0 {
		return
	}
	id := somebody{}
	id.take(req)
	id.take(resp)
	if e, ok := id["session"].(int32); ok {
		id["session"] = e + 1
	}
	if len(id) > 1 {
		a.ids = append(a.ids, id)
		a.ids = a.ids[max(len(a.ids)-6, 0):]
	}
}

func (a *anybody) work(steps int) error {
	var keys []kmsg.ApiVersionsResponseApiKey
	for _, k := range a.g.apis[0] {
		if !notFor[kmsg.Key(k.ApiKey)] {
			keys = append(keys, k)
		}
		if often[kmsg.Key(k.ApiKey)] {
			keys = append(keys, k, k, k, k, k, k, k, k)
		}
	}
	for i := range steps {
		if i%30 == 0 { // others delete them
			if err := a.ask(createTopics()); err != nil {
				return err
			}
		}
		k := pick(a.chance, keys)
		req := kmsg.RequestForKey(k.ApiKey)
		if a.as = nil; len(a.ids) > 0 && a.chance.IntN(4) > 0 {
			a.as = pick(a.chance, a.ids)
		}
		a.make("", reflect.ValueOf(req).Elem())
		req.SetVersion(k.MaxVersion - int16(a.chance.IntN(min(int(k.MaxVersion-k.MinVersion)+1, 3))))
		if err := a.ask(req); err != nil {
			return err
		}
	}
	return nil
}

func createTopics() kmsg.Request {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version, req.TimeoutMillis = 7, 1000
	for _, topic := range []string{"a", "b"} {
		t := kmsg.NewCreateTopicsRequestTopic()
		t.Topic, t.NumPartitions, t.ReplicationFactor = topic, 2, 1
		req.Topics = append(req.Topics, t)
	}
	return req
}

// Several clients that ask for anything in any order, while the node is killed now and then: it goes on, it
// starts again with what they left, and every transaction can be ended.
func TestFaults_Anybody(t *testing.T) {
	seed := uint64(1)
	if s, err := strconv.ParseUint(os.Getenv("SEED"), 10, 64); err == nil {
		seed = s
	}
	t.Logf("SEED=%d", seed)
	g := &target{keep: true}
	defer func() { _ = g.end() }()
	for round := range 3 * thorough() {
		g.boot(t)
		var wg sync.WaitGroup
		for i := range 4 {
			a := &anybody{g: g, chance: rand.New(rand.NewPCG(seed, uint64(4*round+i)))}
			a.seen = map[string][]reflect.Value{}
			wg.Go(func() {
				if err := a.work(1000); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		g.goesOn(t)
		if strings.Contains(g.log.String(), "] ERROR ") || t.Failed() {
			t.Fatalf("round %d: want no ERROR in the log and no earlier failure; the log:\n%s", round, g.log)
		}
	}
	g.boot(t)
	g.loads(t)
	g.decides(t)
}

// decides ends what is left of all transactions, after which nothing holds consumers back.
func (g *target) decides(t *testing.T) {
	t.Helper()
	for _, id := range words {
		x := &tx{r: g.rig, id: id}
		if err := x.init(time.Minute); id != "" && err != nil {
			t.Errorf("transactional id %s: %v", id, err)
		}
	}
	for _, topic := range []string{"a", "b"} {
		for n := range int32(2) {
			var stable, high int64
			var err error
			for range 1000 {
				_, stable, high, err = g.decided(topic, n)
				if err == nil && stable == high || errors.Is(err, kerr.UnknownTopicOrPartition) {
					break
				}
				time.Sleep(5 * time.Millisecond)
			}
			if err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) || stable != high {
				t.Errorf("%s-%d: decided up to %d of %d, %v", topic, n, stable, high, err)
			}
		}
	}
}
