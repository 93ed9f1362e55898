package partition

import (
	"slices"
	"testing"

	"github.com/kalda/kalda/internal/core/replica"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/format/tags"
)

func setMirror(p *Partition, state tags.MirrorState) {
	cfg := &Config{Batch: p.Config().Batch, Log: p.Config().Log, MinISR: p.Config().MinISR}
	cfg.Mirror.State = state
	p.SetConfig(cfg)
	p.ApplyConfig()
}

func copyTo(p *Partition, expected tags.MirrorState, records []byte) kerr.Code {
	var n Notifications
	defer n.Wake()
	return p.AppendIf(replica.ConditionalAppend{
		LeaderEpoch: tags.Unchecked, Expected: tags.MirrorSetting{State: expected}, Records: records,
	}, &n).Code
}

func controlBatch(producer int64, r batch.Record) []byte {
	b, _ := batch.Build(nil, batch.Meta{ProducerID: producer, Transactional: true, Control: true}, []batch.Record{r})
	return b
}

func TestMirrorTakesNoOtherWrite(t *testing.T) {
	for state := tags.MirrorAdopting; state <= tags.MirrorInvalid; state++ {
		p := openReplica(t, ledBy(1, 0))
		setMirror(p, state)
		plain, _ := batch.Build(nil, batch.MetaWithoutProducer(0, 0, 0), []batch.Record{{Key: []byte("k")}})
		abort := record.TxnMarker(false, 0)
		codes := map[string]kerr.Code{"client": produce(p, 0).Code, "registry": copyTo(p, tags.NoMirror, plain)}
		_, codes["coordinator"] = p.Leadership().AppendLocal(plain)
		_, codes["marker"] = p.Leadership().AppendMarker(controlBatch(tags.ProducerIDShift, abort), 0)
		_, codes["deletion"] = p.DeleteRecords(0)
		if state != tags.Mirroring {
			codes["copier"] = copyTo(p, tags.Mirroring, plain)
		}
		for writer, code := range codes {
			if code != kerr.PolicyViolation {
				t.Errorf("%v: the write of the %s = %v, want %v", state, writer, code, kerr.PolicyViolation)
			}
		}
		if _, code := p.Leadership().AppendMarker(controlBatch(5, abort), 0); code != kerr.None || p.LEO() != 0 {
			t.Errorf("%v: AppendMarker() of a local producer = %v, LEO() = %d; want success and 0", state, code, p.LEO())
		}
	}
}

func TestMirrorVerifiesAllBatchesBeforeItAppendsOne(t *testing.T) {
	p := openReplica(t, ledBy(1, 0))
	setMirror(p, tags.Mirroring)
	good := slices.Clip(batch.AppendEmpty(nil, 0, 5, -1))
	damaged := batch.AppendEmpty(good, 5, 1, -1)
	damaged[len(damaged)-20] ^= 1
	for name, records := range map[string][]byte{
		"checksum":    damaged,
		"cut off":     damaged[:len(damaged)-1],
		"gap":         batch.AppendEmpty(good, 6, 1, -1),
		"overlap":     batch.AppendEmpty(good, 4, 2, -1),
		"span":        batch.AppendEmpty(good, 5, tags.MaxBatchSpan+1, -1),
		"producer id": controlBatch(5, record.TxnMarker(true, 0)),
		"control":     controlBatch(tags.ProducerIDShift, batch.Record{Key: []byte{0}}),
	} {
		if code := copyTo(p, tags.Mirroring, records); code != kerr.InvalidRecord || p.LEO() != 0 {
			t.Errorf("%s: AppendIf() = %v, LEO() = %d; want %v and 0", name, code, p.LEO(), kerr.InvalidRecord)
		}
	}
	setMirror(p, tags.MirrorSealed)
	if code := copyTo(p, tags.MirrorSealed, good); code != kerr.InvalidRecord {
		t.Errorf("AppendIf() with batches for a sealed topic = %v, want %v", code, kerr.InvalidRecord)
	}
}
