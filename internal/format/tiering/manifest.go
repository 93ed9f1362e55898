package tiering

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/kalda/kalda/internal/format/batch"
)

// ErrEncrypted is returned for a segment that the plug-in has encrypted.
var ErrEncrypted = errors.New("the segment is encrypted (rsm.config.encryption.enabled), which Kalda does not support")

// chunkSize is the unit in which the plug-in fetches the segments that Kalda has copied.
const chunkSize = 4 << 20

// Indexes are the files that accompany a segment, each in the format that it has in a log directory.
type Indexes struct {
	Offsets, Times []byte
	Producers      []byte // the snapshot at the segment's end
	Epochs         []byte // the leader epochs from the log start to the segment's end
	Aborts         []byte // the transaction index; empty without aborted transactions
}

// Manifest tells how a segment's other two objects are laid out.
type Manifest struct {
	Chunks Chunks
	// Blocks have the checksums of a segment that Kalda has copied. Otherwise there are none.
	Blocks []Block

	indexes indexRanges
}

type indexRange struct {
	Position int64 `json:"position"`
	Size     int64 `json:"size"`
}

type indexRanges struct {
	Offsets   *indexRange `json:"offset"`
	Times     *indexRange `json:"timestamp"`
	Producers *indexRange `json:"producerSnapshot"`
	Epochs    *indexRange `json:"leaderEpoch"`
	Aborts    *indexRange `json:"transaction"`
}

type manifestJSON struct {
	Version     string      `json:"version"`
	Chunks      chunksJSON  `json:"chunkIndex"`
	Indexes     indexRanges `json:"segmentIndexes"`
	Compression bool        `json:"compression"`
	Encryption  any         `json:"encryption,omitempty"`
	Segment     segmentJSON `json:"remoteLogSegmentMetadata"`
}

// segmentJSON is there for people and for recovery tools. The plug-in does not read it, while it rejects an
// unknown field anywhere else. So Kalda's checksums go here.
type segmentJSON struct {
	ID struct {
		Partition struct {
			TopicID string `json:"topicId"`
			Name    struct {
				Topic  string `json:"topic"`
				Number int32  `json:"partition"`
			} `json:"topicPartition"`
		} `json:"topicIdPartition"`
		ID string `json:"id"`
	} `json:"remoteLogSegmentId"`
	Start        batch.Offset                 `json:"startOffset"`
	Last         batch.Offset                 `json:"endOffset"`
	MaxTimestamp int64                        `json:"maxTimestampMs"`
	Broker       int32                        `json:"brokerId"`
	EventTime    int64                        `json:"eventTimestampMs"`
	Epochs       map[batch.Epoch]batch.Offset `json:"segmentLeaderEpochs"`
	Blocks       []Block                      `json:"kaldaBlocks,omitempty"`
}

// EncodeObjects returns the indexes and the manifest of a segment whose batches are stored unchanged.
func EncodeObjects(s *Segment, x *Indexes, blocks []Block) (indexes, manifest []byte) {
	place := func(index []byte) *indexRange {
		indexes = append(indexes, index...)
		return &indexRange{int64(len(indexes) - len(index)), int64(len(index))}
	}
	m := manifestJSON{Version: "1", Chunks: chunksJSON{
		Type: "fixed", ChunkSize: chunkSize, FileSize: s.Size, StoredSize: chunkSize,
		LastStoredSize: (s.Size-1)%chunkSize + 1,
	}}
	m.Indexes = indexRanges{
		Offsets: place(x.Offsets), Times: place(x.Times), Producers: place(x.Producers), Epochs: place(x.Epochs),
	}
	if len(x.Aborts) > 0 {
		m.Indexes.Aborts = place(x.Aborts)
	}
	m.Segment = segmentJSON{
		Start: s.Start, Last: s.End - 1, MaxTimestamp: s.MaxTimestamp, Broker: s.Broker, EventTime: s.EventTime,
		Epochs: map[batch.Epoch]batch.Offset{}, Blocks: blocks,
	}
	id := &m.Segment.ID
	id.ID, id.Partition.TopicID = idText(s.ID), idText(s.Partition.TopicID)
	id.Partition.Name.Topic, id.Partition.Name.Number = s.Partition.Topic, s.Partition.Number
	for _, e := range s.Epochs {
		m.Segment.Epochs[e.Epoch] = e.Start
	}
	manifest, _ = json.Marshal(m) //nolint:errchkjson // Encryption is nil, and no other field can fail.
	return indexes, manifest
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// ObjectChecksum covers the two objects that have no checksum of their own.
func ObjectChecksum(indexes, manifest []byte) uint32 {
	return crc32.Update(crc32.Checksum(indexes, castagnoli), castagnoli, manifest)
}

// DecodeObjects reads the indexes and the manifest of s. The result refers to the bytes of indexes.
func DecodeObjects(s *Segment, indexes, manifest []byte) (*Manifest, *Indexes, error) {
	if s.Checksum != nil && *s.Checksum != ObjectChecksum(indexes, manifest) {
		return nil, nil, fmt.Errorf("%w: the indexes or the manifest fail their checksum", ErrCorrupt)
	}
	m, err := decodeManifest(s, manifest)
	if err != nil {
		return nil, nil, err
	}
	// The indexes follow each other without a gap, so their sizes check their positions.
	rest := indexes
	next := func(r *indexRange) (index []byte) {
		if r == nil {
			return nil
		}
		if r.Position != int64(len(indexes)-len(rest)) || r.Size < 0 || r.Size > int64(len(rest)) {
			err = fmt.Errorf("%w: the manifest lists an index of %d bytes at position %d, which does not match the indexes object", ErrCorrupt, r.Size, r.Position)
			return nil
		}
		index, rest = rest[:r.Size:r.Size], rest[r.Size:]
		return index
	}
	r := m.indexes
	x := &Indexes{next(r.Offsets), next(r.Times), next(r.Producers), next(r.Epochs), next(r.Aborts)}
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("%w: %d bytes follow the last index", ErrCorrupt, len(rest))
	}
	return m, x, err
}

func decodeManifest(s *Segment, manifest []byte) (*Manifest, error) {
	var raw manifestJSON
	switch err := json.Unmarshal(manifest, &raw); {
	case err != nil:
		return nil, fmt.Errorf("%w: manifest: %w", ErrCorrupt, err)
	case raw.Version != "1":
		return nil, fmt.Errorf("the manifest has the unknown version %q", raw.Version)
	case raw.Encryption != nil:
		return nil, ErrEncrypted
	case raw.Chunks.FileSize != s.Size, raw.Segment.ID.ID != "" && raw.Segment.ID.ID != idText(s.ID):
		return nil, fmt.Errorf("%w: the manifest describes another segment", ErrCorrupt)
	case slices.Contains([]*indexRange{raw.Indexes.Offsets, raw.Indexes.Times, raw.Indexes.Producers}, nil):
		return nil, fmt.Errorf("%w: the manifest lacks an index", ErrCorrupt)
	}
	chunks, err := raw.Chunks.decode(raw.Compression)
	if err == nil {
		err = checkBlocks(raw.Segment.Blocks, s.Size)
	}
	return &Manifest{Chunks: chunks, Blocks: raw.Segment.Blocks, indexes: raw.Indexes}, err
}
