package mirrorlog

import (
	"encoding/hex"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"
)

type encoder interface{ Encode() []byte }

var (
	id         = [16]byte{0: 0xaa, 15: 0xbb}
	key        = Key{KindStop, "t", 3, ""}
	status     = Status{id, time.UnixMilli(1), time.Time{}, time.UnixMilli(2), 3, 4, "c", "p", "o", time.UnixMilli(5)}
	checkpoint = Checkpoint{id, 1, Batch{2, -1, 3, 4, 5}, 6, true, 7, 8}
	stop       = Stop{id, "c", "m", 1}
	promotion  = Promotion{
		id, "c", time.UnixMilli(1), true, time.UnixMilli(2), time.UnixMilli(3), 4, []Ends{{5, -1, 2}}, id, true,
	}
)

// checkFormat takes a space in want for the end of the record of release 0.4.0.
func checkFormat[T encoder](t *testing.T, record T, decode func([]byte) (T, error), want string) {
	t.Helper()
	b := record.Encode()
	if got := hex.EncodeToString(b); got != strings.ReplaceAll(want, " ", "") {
		t.Errorf("%T is encoded as %s, want %s", record, got, want)
	}
	for n := range b {
		wantErr := ErrMalformed
		if 2*n == strings.Index(want, " ") {
			wantErr = nil
		}
		if _, err := decode(b[:n]); !errors.Is(err, wantErr) {
			t.Errorf("%d bytes of a %T: %v", n, record, err)
		}
	}
	if got, err := decode(append(b, "a later field"...)); err != nil || !reflect.DeepEqual(got, record) {
		t.Errorf("decoded %+v, %v, want %+v", got, err, record)
	}
}

func TestStoredFormat(t *testing.T) {
	const head = "01aa0000000000000000000000000000bb"
	checkFormat(t, key, DecodeKey, "02027406")
	checkFormat(t, Key{KindPosition, "t", 3, "g"}, DecodeKey, "040274060267")
	checkFormat(t, Position{id, 1}, DecodePosition, head+"02")
	checkFormat(t, status, DecodeStatus, head+"020004060802630270 026f0a")
	checkFormat(t, checkpoint, DecodeCheckpoint, head+"0204010600000004000000050c010e 10")
	checkFormat(t, stop, DecodeStop, head+"0263026d02")
	checkFormat(t, promotion, DecodePromotion, head+"02630204060108020a01 "+head[2:]+"0104")
}

func TestLaterVersionIsRefused(t *testing.T) {
	b := stop.Encode()
	b[0]++
	if _, err := DecodeStop(b); !errors.Is(err, ErrVersion) {
		t.Fatal(err)
	}
}

func TestLongTextIsCutBetweenCharacters(t *testing.T) {
	got, err := DecodeStop(Stop{Message: strings.Repeat("€", 1000)}.Encode())
	if err != nil || got.Message != strings.Repeat("€", maxTextBytes/3) {
		t.Fatal(got, err)
	}
}

func checkRoundTrip[T encoder](t *testing.T, b []byte, decode func([]byte) (T, error)) {
	record, err := decode(b)
	if err != nil {
		return
	}
	if again, err := decode(record.Encode()); err != nil || !reflect.DeepEqual(again, record) {
		t.Errorf("%+v became %+v, %v", record, again, err)
	}
}

func FuzzDecode(f *testing.F) {
	for _, record := range []encoder{key, OmissionKey{"t", "c d"}, status, checkpoint, stop, promotion} {
		f.Add(record.Encode())
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if key, ok := DecodeOmissionKey(b); ok && string(key.Encode()) != string(b) {
			t.Errorf("%q became %+v", b, key)
		}
		checkRoundTrip(t, b, DecodeKey)
		checkRoundTrip(t, b, DecodeStatus)
		checkRoundTrip(t, b, DecodeCheckpoint)
		checkRoundTrip(t, b, DecodeStop)
		checkRoundTrip(t, b, DecodePosition)
		checkRoundTrip(t, b, DecodePromotion)
	})
}
