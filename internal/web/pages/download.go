package pages

import (
	"bufio"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"unicode/utf8"

	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/query/kafkaquery"
)

// download sends the selected records as JSON Lines, by partition and offset. If it cannot send all of them,
// its last line says why and where to continue.
func download(ctx context.Context, r *request) (any, error) {
	s, err := newSelection(r, maxScanMiB)
	if err != nil {
		return nil, err
	}
	ranges, err := s.ranges(ctx, r.cluster)
	if len(ranges) == 0 {
		return nil, err
	}
	scan := s.newScan(r, ranges)
	defer scan.Close()
	h := r.response.Header()
	h.Set("Content-Type", "application/x-ndjson")
	h.Set("Content-Disposition", fmt.Sprintf("attachment; filename=%q", s.Topic+".jsonl"))
	if r.http.Method == http.MethodHead {
		return s, nil
	}
	w := lineWriter{bufio.NewWriterSize(r.response, lineChunk)}
	asStored := r.Query.Get("stored") != "" // Unlike with raw, the filter still sees the decoded record.
	scan.Oldest(ctx, func(p ident.TopicPartition, rec *kafkaquery.Record) bool {
		if !s.matches(ctx, rec) {
			return true
		}
		key, value := &part{data: rec.Key}, &part{data: rec.Value}
		if !asStored {
			key, value = s.view.key(ctx), s.view.value(ctx)
		}
		return w.writeRecord(p, rec, key, value) == nil
	})
	if warning := s.undecodedWarning(); warning != nil {
		_ = json.NewEncoder(w).Encode(map[string]string{"warning": displayName(warning.Error())})
	}
	if err = errors.Join(err, scan.Err()); scan.Limited {
		limits := fmt.Errorf("the download stopped at its size limit of %s or its time limit of %s", formatBytes(s.MaxBytes), formatAge(scanTimeout))
		err = errors.Join(limits, err)
	}
	if err != nil {
		_ = json.NewEncoder(w).Encode(struct { // Flush reports a failure.
			Incomplete string `json:"incomplete"`
			Continue   string `json:"continue"`
		}{displayName(oneLine(err)), s.link(r, "download", "after", s.advance(s.after, scan.Ranges, startOf))})
	}
	if w.Flush() != nil {
		panic(http.ErrAbortHandler) // The client must not take a partial file for a whole one.
	}
	return s, nil
}

// lineChunk is how much of a value is encoded at a time. Escapes can make it six times as long.
const lineChunk = 32 << 10

// lineWriter writes records as JSON. The bufio.Writer keeps its first error, so only a line's last write is
// checked.
type lineWriter struct{ *bufio.Writer }

func (w lineWriter) writeRecord(p ident.TopicPartition, rec *kafkaquery.Record, key, value *part) error {
	_, _ = fmt.Fprintf(w, `{"partition":%d,"offset":%d,"timestamp":%d,`, p.Partition, rec.Offset, rec.Timestamp)
	if rec.Transactional {
		_, _ = fmt.Fprintf(w, `"transactional":true,"producer_id":%d,`, rec.ProducerID)
	}
	if note := noteOn(rec); note != "" {
		w.writeField("note", []byte(note))
	} else {
		w.writePair(key.data, value.data)
		w.writeDecoding("key", key)
		w.writeDecoding("value", value)
		w.put(`,"headers":[`)
		for i, h := range rec.Headers.All() {
			if i > 0 {
				w.put(",")
			}
			w.put("{")
			w.writePair(append([]byte{}, h.Key...), h.Value)
			if w.WriteByte('}') != nil {
				break // There may be millions more.
			}
		}
		w.put("]")
	}
	if rec.Outcome.Withheld() {
		_, _ = fmt.Fprintf(w, `,"outcome":%q`, rec.Outcome)
	}
	_, err := w.WriteString("}\n")
	return err
}

func (w lineWriter) put(s string) { _, _ = w.WriteString(s) }

func (w lineWriter) writePair(key, value []byte) {
	w.writeField("key", key)
	w.put(",")
	w.writeField("value", value)
}

// writeDecoding names the schema with which a key or value was decoded, or says why it was not.
func (w lineWriter) writeDecoding(name string, p *part) {
	switch {
	case p.err != nil:
		w.put(",")
		w.writeField(name+"_error", []byte(displayName(p.err.Error())))
	case p.schema.Type != "":
		w.put(",")
		w.writeField(name+"_schema", []byte(p.schema.String()))
	}
}

// writeField writes UTF-8 as a string in which <, > and & are escaped, and other bytes as NAME_base64.
func (w lineWriter) writeField(name string, data []byte) {
	switch {
	case data == nil:
		w.put(`"` + name + `":null`)
		return
	case utf8.Valid(data):
		w.put(`"` + name + `":"`)
		for len(data) > 0 {
			chunk := cutAtRune(data, lineChunk)
			quoted, _ := json.Marshal(string(chunk)) // A string cannot fail.
			_, _ = w.Write(quoted[1 : len(quoted)-1])
			data = data[len(chunk):]
		}
	default:
		w.put(`"` + name + `_base64":"`)
		encoder := base64.NewEncoder(base64.StdEncoding, w)
		_, _ = encoder.Write(data)
		_ = encoder.Close()
	}
	w.put(`"`)
}
