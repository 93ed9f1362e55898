package logdir

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
)

// ErrCorrupt marks an error about invalid content in a file.
var ErrCorrupt = errors.New("corrupt file")

// PartitionOffset is a line of an offset checkpoint.
type PartitionOffset struct {
	ident.TopicPartition
	Offset batch.Offset
}

// EpochEntry says which offset was the first of a leader epoch.
type EpochEntry struct {
	Epoch batch.Epoch
	Start batch.Offset
}

// EncodeOffsets encodes an offset checkpoint: the version, the count, and lines of "topic partition offset".
func EncodeOffsets(entries []PartitionOffset) []byte {
	b := fmt.Appendf(nil, "0\n%d\n", len(entries))
	for _, e := range entries {
		b = append(append(b, e.Topic...), ' ')
		b = append(strconv.AppendInt(b, int64(e.Partition), 10), ' ')
		b = append(strconv.AppendInt(b, int64(e.Offset), 10), '\n')
	}
	return b
}

// DecodeOffsets is the inverse of EncodeOffsets.
func DecodeOffsets(b []byte) ([]PartitionOffset, error) {
	lines, err := checkpointLines(b)
	if err != nil {
		return nil, err
	}
	out := make([]PartitionOffset, 0, len(lines))
	for _, line := range lines {
		f := bytes.Fields(line)
		if len(f) != 3 {
			return nil, fmt.Errorf("%w: invalid line %q", ErrCorrupt, line)
		}
		p, err1 := strconv.ParseInt(string(f[1]), 10, 32)
		o, err2 := strconv.ParseInt(string(f[2]), 10, 64)
		if err1 != nil || err2 != nil || p < 0 || o < 0 {
			return nil, fmt.Errorf("%w: invalid line %q", ErrCorrupt, line)
		}
		tp := ident.TopicPartition{Topic: string(f[0]), Partition: int32(p)}
		out = append(out, PartitionOffset{tp, batch.Offset(o)})
	}
	return out, nil
}

// checkpointLines checks the version and the count that every checkpoint starts with, and returns the
// remaining lines. An empty file is valid and has none.
func checkpointLines(b []byte) ([][]byte, error) {
	if len(b) == 0 {
		return nil, nil
	}
	b = bytes.ReplaceAll(b, []byte("\r\n"), []byte("\n")) // as written on Windows
	lines := bytes.Split(bytes.TrimSuffix(b, []byte("\n")), []byte("\n"))
	if len(lines) < 2 || string(lines[0]) != "0" {
		return nil, fmt.Errorf("%w: the checkpoint must start with version 0 and a count, but starts with %.20q", ErrCorrupt, lines[0])
	}
	n, err := strconv.Atoi(string(lines[1]))
	if err != nil || n != len(lines)-2 {
		return nil, fmt.Errorf("%w: the checkpoint declares %.20q entries but has %d", ErrCorrupt, lines[1], len(lines)-2)
	}
	return lines[2:], nil
}

// SortOffsets sorts the entries by partition.
func SortOffsets(entries []PartitionOffset) {
	slices.SortFunc(entries, func(a, b PartitionOffset) int {
		return a.Compare(b.TopicPartition)
	})
}

// EncodeEpochs encodes a leader epoch checkpoint: the version, the count, and lines of "epoch start".
func EncodeEpochs(entries []EpochEntry) []byte {
	b := fmt.Appendf(nil, "0\n%d\n", len(entries))
	for _, e := range entries {
		b = fmt.Appendf(b, "%d %d\n", e.Epoch, e.Start)
	}
	return b
}

// DecodeEpochs is the inverse of EncodeEpochs.
func DecodeEpochs(b []byte) ([]EpochEntry, error) {
	lines, err := checkpointLines(b)
	if err != nil {
		return nil, err
	}
	out := make([]EpochEntry, 0, len(lines))
	for _, line := range lines {
		e, s, _ := strings.Cut(string(line), " ")
		epoch, err1 := strconv.ParseInt(e, 10, 32)
		start, err2 := strconv.ParseInt(s, 10, 64)
		if err1 != nil || err2 != nil || epoch < 0 || start < 0 {
			return nil, fmt.Errorf("%w: invalid line %q", ErrCorrupt, line)
		}
		out = append(out, EpochEntry{batch.Epoch(epoch), batch.Offset(start)})
	}
	for i := 1; i < len(out); i++ {
		if out[i].Epoch <= out[i-1].Epoch || out[i].Start < out[i-1].Start {
			return nil, fmt.Errorf("%w: epochs out of order: epoch %d at offset %d follows epoch %d at offset %d", ErrCorrupt,
				out[i].Epoch, out[i].Start, out[i-1].Epoch, out[i-1].Start)
		}
	}
	return out, nil
}

// EncodePartitionMetadata returns the content of partition.metadata.
func EncodePartitionMetadata(id [16]byte) []byte {
	return fmt.Appendf(nil, "version: 0\ntopic_id: %s", base64.RawURLEncoding.EncodeToString(id[:]))
}

// DecodePartitionMetadata returns the topic id in partition.metadata.
func DecodePartitionMetadata(b []byte) (id [16]byte, err error) {
	for line := range strings.Lines(string(b)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		value = strings.TrimSpace(value)
		switch key {
		case "version":
			if value != "0" {
				return id, fmt.Errorf("%w: unsupported version %q", ErrCorrupt, value)
			}
		case "topic_id":
			raw, err := base64.RawURLEncoding.DecodeString(value)
			if err != nil || len(raw) != 16 {
				return id, fmt.Errorf("%w: invalid topic id %q", ErrCorrupt, value)
			}
			return [16]byte(raw), nil
		}
	}
	return id, fmt.Errorf("%w: no topic id", ErrCorrupt)
}

// cleanShutdown is the content of .kafka_cleanshutdown.
type cleanShutdown struct {
	Version     int   `json:"version"`
	BrokerEpoch int64 `json:"brokerEpoch"`
}

// EncodeCleanShutdown returns the content of .kafka_cleanshutdown.
func EncodeCleanShutdown(epoch int64) []byte {
	b, _ := json.Marshal(cleanShutdown{BrokerEpoch: epoch}) // Encoding numbers cannot fail.
	return b
}

// DecodeCleanShutdown returns the broker epoch of the clean shutdown, or -1 if the file has none. Before
// Apache Kafka 3.7 the file was empty.
func DecodeCleanShutdown(b []byte) int64 {
	c := cleanShutdown{BrokerEpoch: -1}
	if json.Unmarshal(b, &c) != nil || c.Version != 0 {
		return -1
	}
	return c.BrokerEpoch
}
