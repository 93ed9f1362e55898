package console

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/kclient"
)

func TestLineReader(t *testing.T) {
	o, err := producerSpec().Parse(strings.Fields(
		"--topic t --property parse.key=true --property parse.headers=true --property null.marker=NULL"))
	if err != nil {
		t.Fatal(err)
	}
	r, err := newLineReader(&cli.Env{Err: io.Discard}, o,
		strings.NewReader("h1:v1,h2:v2\tk\tval\r\nh1:NULL\tNULL\tNULL\nNULL\tk\t\nbad\tk\tv\n"))
	if err != nil {
		t.Fatal(err)
	}
	want := []*kgo.Record{
		{
			Topic: "t", Key: []byte("k"), Value: []byte("val"),
			Headers: []kgo.RecordHeader{{Key: "h1", Value: []byte("v1")}, {Key: "h2", Value: []byte("v2")}},
		},
		{Topic: "t", Headers: []kgo.RecordHeader{{Key: "h1"}}},
		{Topic: "t", Key: []byte("k"), Value: []byte{}},
	}
	for i, w := range want {
		got, err := r.next()
		if err != nil {
			t.Fatal(err)
		}
		if string(got.Key) != string(w.Key) || (got.Key == nil) != (w.Key == nil) || string(got.Value) != string(w.Value) ||
			(got.Value == nil) != (w.Value == nil) || !cmp.Equal(got.Headers, w.Headers) {
			t.Errorf("line %d: %+v, want %+v", i+1, got, w)
		}
	}
	const text = "No header key separator found in pair 'bad' on line number 4"
	if _, err := r.next(); err == nil || err.Error() != text {
		t.Error(err)
	}
}

// The expected lines were printed by Apache Kafka 4.4.0's DefaultMessageFormatter.
func TestTextFormatter(t *testing.T) {
	record := &kgo.Record{
		Partition: 1, Offset: 3, Timestamp: time.UnixMilli(1796150825621), Key: []byte("k"),
		Value: []byte("val"), Headers: []kgo.RecordHeader{{Key: "h1", Value: []byte("v1")}, {Key: "h2"}},
	}
	for line, want := range map[string]string{
		"":               "val\n",
		"print.key=true": "k\tval\n",
		"print.key=true print.value=false print.headers=true headers.separator=|": "h1:v1|h2:null\tk\n",
		"print.key=true print.offset=true print.partition=true print.headers=true print.epoch=true " +
			"print.delivery=true": "Partition:1\tOffset:3\tDelivery:NOT_PRESENT\tEpoch:NOT_PRESENT\th1:v1,h2:null\tk\tval\n",
		"print.key=true key.separator== print.timestamp=true line.separator=;": "CreateTime:1796150825621=k=val;",
	} {
		p := make(kclient.Props)
		p.AddPairs(strings.Fields(line))
		f, err := newTextFormatter(p)
		if err != nil {
			t.Fatal(err)
		}
		var b bytes.Buffer
		if err := f.write(&b, record); err != nil {
			t.Fatal(err)
		}
		if b.String() != want {
			t.Errorf("%s: %q, want %q", line, b.String(), want)
		}
	}
}

func TestDeserializers(t *testing.T) {
	for _, c := range []struct {
		class string
		data  []byte
		want  string
	}{
		{"org.apache.kafka.common.serialization.LongDeserializer", []byte{0, 0, 0, 0, 0, 0, 1, 0}, "256"},
		{"IntegerDeserializer", []byte{255, 255, 255, 255}, "-1"},
		{"DoubleDeserializer", []byte{0x3f, 0xf0, 0, 0, 0, 0, 0, 0}, "1.0"},
		{"StringDeserializer", []byte{'a', 0xff}, "a\uFFFD"},
		{"BooleanDeserializer", []byte{1}, "true"},
	} {
		d, err := deserializerForClass(c.class)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := d(c.data); err != nil || got != c.want {
			t.Errorf("%s: %q %v, want %q", c.class, got, err, c.want)
		}
	}
	if d, _ := deserializerForClass("LongDeserializer"); d != nil {
		if _, err := d([]byte{1}); err == nil {
			t.Error("LongDeserializer accepted a single byte")
		}
	}
}
