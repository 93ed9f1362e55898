//go:build long

package node

import (
	"errors"
	"math"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/kerr"
)

// spoil calls try for each value that a client could mean harm with, in each field of v.
func spoil(v reflect.Value, try func()) {
	with := func(bad reflect.Value) {
		was := reflect.New(v.Type()).Elem()
		was.Set(v)
		v.Set(bad)
		try()
		v.Set(was)
	}
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() && f.Name != "UnknownTags" && f.Name != "Version" {
				spoil(v.Field(i), try)
			}
		}
	case reflect.Pointer:
		spoil(v.Elem(), try)
		with(reflect.Zero(v.Type()))
	case reflect.Slice:
		spoil(v.Index(0), try)
		with(reflect.Zero(v.Type()))
		many := reflect.MakeSlice(v.Type(), 300, 300) // the same again and again
		for i := range many.Len() {
			many.Index(i).Set(v.Index(0))
		}
		with(many)
	default:
		for _, bad := range hostile[v.Kind()] {
			with(reflect.ValueOf(bad).Convert(v.Type()))
		}
	}
}

var hostile = map[reflect.Kind][]any{
	reflect.String: {
		"", "..", "a/b", "\xff\xfe\x00", "__consumer_offsets", "__transaction_state",
		strings.Repeat("x", 30000),
	},
	reflect.Int8:    {math.MinInt8, -1, 0, 2, math.MaxInt8},
	reflect.Int16:   {math.MinInt16, -1, 0, 2, math.MaxInt16},
	reflect.Int32:   {math.MinInt32, -2, -1, 0, 2, math.MaxInt32},
	reflect.Int64:   {math.MinInt64, -2, -1, 0, 2, math.MaxInt64},
	reflect.Float64: {math.NaN(), math.Inf(1), -1.0, 0.0, 1e300},
	reflect.Bool:    {false},
}

// notAsked are APIs that take the node away from the test: that is what they are for.
var notAsked = map[int16]bool{int16(kmsg.UnregisterBroker): true, int16(kmsg.ControlledShutdown): true}

// Every field of every request, with values that no honest client sends: what is answered is a response, the
// node goes on, and what it kept of all that lets it start again.
func TestHostileRequests(t *testing.T) {
	g := &target{keep: true}
	g.boot(t)
	defer func() { _ = g.end() }()
	step, n := 7, 0
	if thorough() > 1 {
		step = 1
	}
	for i := range g.apis {
		for key := range int16(200) {
			k, ok := g.apis[i][key]
			for version := k.MinVersion; ok && !notAsked[key] && version <= k.MaxVersion; version++ {
				req := kmsg.RequestForKey(key)
				req.SetVersion(version)
				fill(reflect.ValueOf(req).Elem())
				spoil(reflect.ValueOf(req).Elem(), func() {
					if n++; n%step == 0 {
						g.answersWell(t, i, req)
					}
				})
			}
		}
	}
	t.Logf("%d requests", n/step)
	g.boot(t)
	g.loads(t)
}

func (g *target) answersWell(t *testing.T, listener int, req kmsg.Request) {
	t.Helper()
	reply, err := g.exchange(listener, req.Key(), req.GetVersion(), req.AppendTo(nil))
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("exchange(%T %+v) = %v; want a reply or a timeout\n%s", req, req, err, g.log)
	}
	if reply != nil {
		resp := kmsg.ResponseForKey(req.Key())
		resp.SetVersion(req.GetVersion())
		if err := resp.ReadFrom(reply); err != nil || len(resp.AppendTo(nil)) != len(reply) {
			t.Errorf("%T %+v: answered with %x: %v", req, req, reply, err)
		}
	}
	g.goesOn(t)
}

// loads waits until the coordinators have read their logs, and looks whether they could.
func (g *target) loads(t *testing.T) {
	t.Helper()
	for end := time.Now().Add(20 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		groups, err := ask[*kmsg.ListGroupsResponse](g.rig, kmsg.NewPtrListGroupsRequest())
		if err != nil {
			t.Fatalf("%v\n%s", err, g.log)
		}
		txns, err := ask[*kmsg.ListTransactionsResponse](g.rig, kmsg.NewPtrListTransactionsRequest())
		if err != nil {
			t.Fatalf("%v\n%s", err, g.log)
		}
		if groups.ErrorCode == 0 && txns.ErrorCode == 0 {
			break
		}
		if time.Now().After(end) {
			t.Fatalf("ListGroups = %v, ListTransactions = %v after 20 s; want no errors\n%s",
				kerr.Code(groups.ErrorCode), kerr.Code(txns.ErrorCode), g.log)
		}
	}
	if strings.Contains(g.log.String(), "] ERROR ") {
		t.Errorf("after the restart:\n%s", g.log)
	}
}
