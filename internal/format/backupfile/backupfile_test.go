package backupfile

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"encoding/json"
	"errors"
	"testing"
	"time"
)

const someID ID = "20270101T120000Z-0000002a"

var (
	somePack     = PackID{Backup: someID, Number: 7}
	someChunks   = []Chunk{{Log: 1, To: 5, Batches: []byte("batches")}, {Log: 2, From: 3, To: 9, OldestMs: -1}}
	someManifest = Manifest{
		ID: someID, NextLog: 2, Increments: []Increment{{someID, 8}},
		Topics: []Topic{{Name: "t", Partitions: []Partition{{Log: 1, End: 5}}}},
	}
)

func TestEveryFlippedBitIsNoticed(t *testing.T) {
	manifest, _ := someManifest.Encode()
	pack, _ := EncodePack(somePack, someChunks)
	for object, isIntact := range map[*[]byte]func() bool{
		&manifest: func() bool { _, err := DecodeManifest(manifest); return err == nil },
		&pack: func() bool {
			entries, err := DecodeIndex(somePack, pack[:IndexSize(2)])
			return err == nil && entries[0].Matches(pack[entries[0].Position:])
		},
	} {
		if !isIntact() {
			t.Fatalf("%q is refused", *object)
		}
		for bit := range len(*object) * 8 {
			(*object)[bit/8] ^= 1 << (bit % 8)
			if isIntact() {
				t.Errorf("bit %d of %q", bit, *object)
			}
			(*object)[bit/8] ^= 1 << (bit % 8)
		}
	}
	if _, err := DecodeIndex(PackID{someID, 8}, pack[:IndexSize(2)]); !errors.Is(err, ErrDamaged) {
		t.Errorf("under another name: %v", err)
	}
}

func TestIDsAscendWhenTheClockGoesBack(t *testing.T) {
	if id := NewID(someID.Time().Add(-time.Hour), someID, 0); id <= someID {
		t.Error(id)
	}
}

// The input is also given a valid checksum, so that the fuzzer gets past it.
func FuzzManifest(f *testing.F) {
	text, _ := json.Marshal(someManifest)
	f.Add(text)
	f.Add([]byte("kalda-backup 2\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		var body bytes.Buffer
		w, _ := gzip.NewWriterLevel(&body, gzip.NoCompression)
		w.Write(text)
		w.Close()
		for _, object := range [][]byte{text, []byte(manifestHeader(body.Bytes()) + "\n" + body.String())} {
			m, err := DecodeManifest(object)
			if errors.Is(err, ErrDamaged) || errors.Is(err, ErrNewerVersion) {
				continue
			}
			for i, topic := range m.Topics {
				if m.Topic(topic.Name) != &m.Topics[i] {
					t.Fatalf("%q is not found", topic.Name)
				}
			}
		}
	})
}

func FuzzIndex(f *testing.F) {
	pack, _ := EncodePack(somePack, someChunks)
	f.Add(pack[:IndexSize(2)-4])
	f.Fuzz(func(t *testing.T, b []byte) {
		index := binary.BigEndian.AppendUint32(bytes.Clone(b), indexChecksum(somePack, b))
		entries, _ := DecodeIndex(somePack, index)
		for _, e := range entries {
			if e.From >= e.To || e.Position+e.Size > int64(len(index))+MaxPackBytes {
				t.Fatalf("DecodeIndex() accepted %+v; want From below To, and an end within the largest pack", e)
			}
		}
	})
}

// Pruning deletes what String returns, so that must be the key that was listed.
func FuzzKeys(f *testing.F) {
	f.Add(someID.ManifestKey())
	f.Add(PackKey{somePack, 1, 2, 3}.String())
	f.Add(Lease{Backup: someID}.String())
	f.Fuzz(func(t *testing.T, key string) {
		if k, ok := ParseManifestKey(key); ok && k.String() != key {
			t.Error(k)
		}
		if k, ok := ParsePackKey(key); ok && k.String() != key {
			t.Error(k)
		}
		if l, ok := ParseLease(key); ok && l.String() != key {
			t.Error(l)
		}
	})
}
