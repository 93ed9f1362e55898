package serde

import (
	"context"
	"encoding/binary"
	"errors"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalda/kalda/internal/registry/client"
	"github.com/kalda/kalda/internal/registry/schema"
)

const guid = "30313233-3435-3637-3839-616263646566" // "0123456789abcdef"

// fakeRegistry has schema 1, which refers to b and through it to c, all in a context. Ids up to 9999 are
// ints.
type fakeRegistry struct {
	calls int
	err   error
}

func (r *fakeRegistry) ByID(ctx context.Context, id int32, _ string) (client.Schema, error) {
	switch {
	case id == 1:
		return r.Version(ctx, "a", 1)
	case id < 10_000:
		return r.Version(ctx, "int", 1)
	}
	return r.Version(ctx, "none", 1)
}

func (r *fakeRegistry) ByGUID(ctx context.Context, guid, _ string) (client.Schema, error) {
	return r.Version(ctx, guid, 1)
}

func (r *fakeRegistry) Version(ctx context.Context, subject string, _ int32) (client.Schema, error) {
	r.calls++
	s := client.Schema{Subject: ":.x:a", ID: 1, Type: schema.Protobuf}
	switch subject {
	case "a", guid:
		s.Text = `import "b"; message First {} message A { optional C c = 1; }`
		s.References = []client.Reference{{Name: "b", Subject: "b"}}
	case ":.x:b":
		s.Text = `import public "c";`
		s.References = []client.Reference{{Name: "c", Subject: "c"}, {Name: "b", Subject: "b"}}
	case ":.x:c":
		s.Text = `message C { optional int32 n = 1; }`
	case "int":
		s.Type, s.Text = schema.Avro, `"int"`
	default:
		return s, &client.Error{Status: http.StatusNotFound}
	}
	return s, errors.Join(r.err, ctx.Err())
}

func withID(id int, subject string) Input {
	return Input{Data: append(binary.BigEndian.AppendUint32([]byte{0}, uint32(id)), 0), Subject: subject}
}

func TestEveryFraming(t *testing.T) {
	const value, message = `{"c":{"n":5}}`, "\x0a\x02\x08\x05"
	const byID, byGUID = "\x00\x00\x00\x00\x01\x02\x02", "\x010123456789abcdef\x02\x02"
	e, err := NewEncoder(t.Context(), new(fakeRegistry), "a", client.Latest, "A")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := e.Encode(nil, []byte(value)); string(got) != byID+message {
		t.Errorf("got %q, %v", got, err)
	}
	r := new(fakeRegistry)
	d := NewDecoder(r)
	var running sync.WaitGroup
	for _, c := range [][2]string{{"", byID}, {"", byGUID}, {byID, ""}, {byGUID, ""}, {"junk", byID}} {
		running.Go(func() {
			got, info, err := d.Decode(t.Context(), nil, Input{Header: []byte(c[0]), Data: []byte(c[1] + message)})
			if string(got) != value || info.Type != schema.Protobuf {
				t.Errorf("%q: got %s, %v, %v", c, got, info, err)
			}
		})
	}
	running.Wait()
	for _, in := range []Input{{Header: []byte(byID)}, {Data: []byte("plain text")}, withID(0, ""), withID(-1, "")} {
		if _, _, err := d.Decode(t.Context(), nil, in); !errors.Is(err, ErrNoSchema) {
			t.Errorf("%q: got %v", in, err)
		}
	}
	if r.calls != 6 {
		t.Errorf("%d calls for two schemas with two references", r.calls)
	}
}

func TestFailuresCostFewCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := new(fakeRegistry)
		d := NewDecoder(r)
		expect := func(in Input, want error, calls int) {
			t.Helper()
			r.calls = 0
			if _, _, err := d.Decode(t.Context(), nil, in); !errors.Is(err, want) || r.calls != calls {
				t.Fatalf("got %v after %d calls, want %v after %d", err, r.calls, want, calls)
			}
		}
		for i := range maxMisses {
			expect(withID(10_000+i, "t-key"), ErrUnknownSchema, 1)
			expect(withID(10_000+i, "t-key"), ErrUnknownSchema, 0)
		}
		expect(withID(20_000, "t-key"), ErrUnknownSchema, 0)
		expect(withID(2, "t-value"), nil, 1)

		r.err = errors.New("down")
		expect(withID(3, "t-value"), ErrUnavailable, 1)
		expect(withID(4, "t-value"), ErrUnavailable, 0)
		expect(withID(2, "t-value"), nil, 0)
		r.err = nil
		time.Sleep(retryAfter)
		expect(withID(3, "t-value"), nil, 1)
		expect(withID(10_000, "t-key"), ErrUnknownSchema, 1)

		cancelled, cancel := context.WithCancel(t.Context())
		cancel()
		for range 20 {
			d.Decode(cancelled, nil, withID(5, "t-value"))
		}
		expect(withID(5, "t-value"), nil, 1)
	})
}

func TestCacheIsBounded(t *testing.T) {
	d := NewDecoder(new(fakeRegistry))
	for id := 2; id < 6000; id++ {
		d.Decode(t.Context(), nil, withID(id, ""))
	}
	if want := maxCacheSize / (entryOverhead + len(`"int"`)); len(d.cache) != want {
		t.Errorf("%d entries, want %d", len(d.cache), want)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte("\x010123456789abcdef\x00"), withID(1, "").Data)
	d := NewDecoder(new(fakeRegistry))
	f.Fuzz(func(t *testing.T, header, data []byte) {
		got, _, err := d.Decode(t.Context(), []byte("x"), Input{Header: header, Data: data})
		if !strings.HasPrefix(string(got), "x") || (err != nil) != (len(got) == 1) {
			t.Errorf("got %q, %v", got, err)
		}
	})
}
