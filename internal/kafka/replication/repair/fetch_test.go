package repair

import (
	"testing"

	"github.com/kalda/kalda/internal/format/batch"
)

func TestCopyOfADivergedReplicaIsRefused(t *testing.T) {
	localEpoch := func(o batch.Offset) (batch.Epoch, error) { return []batch.Epoch{3, 5}[o], nil }
	for name, epochs := range map[string][]batch.Epoch{"same": {3, 5}, "diverged": {3, 4}, "empty": nil} {
		var entries []byte
		for offset, epoch := range epochs {
			v, err := batch.Build(nil, batch.MetaWithoutProducer(batch.Offset(offset), epoch, 0), []batch.Record{{}})
			if err != nil {
				t.Fatal(err)
			}
			entries = append(entries, v...)
		}
		if err := checkEpochs(entries, localEpoch); (err == nil) != (name == "same") {
			t.Errorf("%s: checkEpochs() = %v; want success: %t", name, err, name == "same")
		}
	}
}
