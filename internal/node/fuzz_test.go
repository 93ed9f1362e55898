package node

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"reflect"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/kerr"
)

// target is a node that is asked anything, and started again now and then: what it was made to keep would
// slow it down.
type target struct {
	*rig
	asked int
	keep  bool                                        // what is on the disk when it is started again, after a kill
	disk  *vfs.Mem                                    // with keep
	apis  [2]map[int16]kmsg.ApiVersionsResponseApiKey // of the clients' listener, of the controllers'
}

const askedBeforeRestart = 3000

func (g *target) boot(t testing.TB) {
	t.Helper()
	if g.rig != nil {
		_ = g.end() // whatever it was made to do may take longer than it gets
	}
	g.asked = 0
	if g.disk != nil && g.keep {
		g.disk = g.disk.AfterKill()
	} else {
		g.disk = vfs.NewMem()
	}
	g.rig = mustBoot(t, g.disk, "transaction.state.log.num.partitions=1")
	if err := g.create("t", 2); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		t.Fatal(err)
	}
	for i := range g.apis {
		g.apis[i] = map[int16]kmsg.ApiVersionsResponseApiKey{}
		req := kmsg.NewPtrApiVersionsRequest()
		raw, err := g.exchange(i, int16(kmsg.ApiVersions), 0, req.AppendTo(nil))
		resp := kmsg.NewPtrApiVersionsResponse()
		if err != nil || resp.ReadFrom(raw) != nil {
			t.Fatalf("ApiVersions: %x, %v", raw, err)
		}
		for _, k := range resp.ApiKeys {
			g.apis[i][k.ApiKey] = k
		}
	}
}

// exchange sends one request on a connection of its own and gives the body of the reply. None, without an
// error: the node closed the connection, or still waits for what the request waits for.
func (g *target) exchange(listener int, key, version int16, body []byte) ([]byte, error) {
	conn, err := net.Dial("tcp", g.n.Addr([]string{"PLAINTEXT", "CONTROLLER"}[listener]).String())
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	req := kmsg.RequestForKey(key)
	req.SetVersion(version)
	frame := []byte{0, 0, 0, 0}
	frame = binary.BigEndian.AppendUint16(frame, uint16(key))
	frame = binary.BigEndian.AppendUint16(frame, uint16(version))
	frame = append(frame, 0, 0, 0, 7, 0, 1, 'f') // correlation id, client id
	if req.IsFlexible() {
		frame = append(frame, 0)
	}
	frame = append(frame, body...)
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
	if _, err := conn.Write(frame); err != nil {
		return nil, err
	}
	wait := 20 * time.Millisecond
	if key == int16(kmsg.ApiVersions) { // which nothing parks
		wait = 20 * time.Second
	}
	_ = conn.SetReadDeadline(time.Now().Add(wait))
	var head [8]byte
	if _, err := io.ReadFull(conn, head[:]); err != nil {
		return nil, nil // closed or parked, as said above
	}
	_ = conn.SetReadDeadline(time.Now().Add(20 * time.Second))
	reply := make([]byte, binary.BigEndian.Uint32(head[:])-4)
	if _, err := io.ReadFull(conn, reply); err != nil {
		return nil, err
	}
	if req.ResponseKind().IsFlexible() && key != int16(kmsg.ApiVersions) {
		b := kbin.Reader{Src: reply}
		kmsg.SkipTags(&b)
		return b.Src, b.Complete()
	}
	return reply, nil
}

// fill puts something into every field of a request: names, ids and numbers that exist, one of each array.
func fill(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() && f.Name != "UnknownTags" && f.Name != "Version" {
				fill(v.Field(i))
			}
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case reflect.String:
		v.SetString("t")
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Float64:
		v.SetFloat(1)
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		v.SetInt(1)
	case reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		v.SetUint(1)
	}
}

// FuzzRequests sends any body as any API's, to a client's or a controller's listener of a whole node: what
// is answered is a response of that version to the last byte, and the node goes on.
func FuzzRequests(f *testing.F) {
	g := new(target)
	g.boot(f)
	f.Cleanup(func() { _ = g.end() })
	for i, apis := range g.apis {
		for key, k := range apis {
			for version := k.MinVersion; version <= k.MaxVersion; version++ {
				req := kmsg.RequestForKey(key)
				req.SetVersion(version)
				f.Add(i == 1, key, version, req.AppendTo(nil))
				fill(reflect.ValueOf(req).Elem())
				f.Add(i == 1, key, version, req.AppendTo(nil))
			}
		}
	}
	f.Fuzz(func(t *testing.T, controller bool, key, version int16, body []byte) {
		listener := 0
		if controller {
			listener = 1
		}
		if k, ok := g.apis[listener][key]; !ok || version < k.MinVersion || version > k.MaxVersion {
			return
		}
		reply, err := g.exchange(listener, key, version, body)
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("exchange() = %v; want a reply or a timeout\n%s", err, g.log)
		}
		if reply != nil {
			resp := kmsg.ResponseForKey(key)
			resp.SetVersion(version)
			if err := resp.ReadFrom(reply); err != nil {
				t.Fatalf("%T of version %d: %v: %x", resp, version, err, reply)
			}
			if n := len(resp.AppendTo(nil)); n != len(reply) {
				t.Fatalf("%T of version %d has %d bytes, kmsg writes %d: %x", resp, version, len(reply), n, reply)
			}
		}
		g.goesOn(t)
	})
}

func (g *target) goesOn(t *testing.T) {
	select {
	case err := <-g.n.Fatal():
		t.Fatalf("the node stopped: %v\n%s", err, g.log)
	default:
	}
	if g.asked++; g.asked%100 == 0 {
		if _, err := g.topics(); err != nil {
			t.Fatalf("no metadata any more: %v\n%s", err, g.log)
		}
	}
	if g.asked == askedBeforeRestart {
		g.boot(t)
	}
}
