package explorer

import (
	"errors"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/logindex"
)

func TestCheckAbortedIndex(t *testing.T) {
	const segment = "/data/a-0/00000000000000000000"
	abortKey, commitKey := []byte{0, 0, 0, 0}, []byte{0, 0, 0, 1}
	for name, tc := range map[string]struct {
		key     []byte // of the marker of producer 7 at offset 0
		listed  logindex.AbortedTxn
		correct bool
	}{
		"its marker":                {abortKey, logindex.AbortedTxn{ProducerID: 7}, true},
		"a removed marker":          {commitKey, logindex.AbortedTxn{ProducerID: 7, Last: 5}, true},
		"a commit marker":           {commitKey, logindex.AbortedTxn{ProducerID: 7}, false},
		"another producer's marker": {abortKey, logindex.AbortedTxn{ProducerID: 8}, false},
	} {
		header := batch.MetaWithoutProducer(0, 0, 0)
		header.ProducerID, header.Transactional, header.Control = 7, true, true
		marker, err := batch.Build(nil, header, []batch.Record{{Key: tc.key}})
		disk := vfs.NewMem()
		err = errors.Join(err, disk.MkdirAll("/data/a-0", 0o755), vfs.WriteFile(disk, segment+".log", marker),
			vfs.WriteFile(disk, segment+".txnindex", logindex.AppendTxn(nil, tc.listed)))
		if err != nil {
			t.Fatal(err)
		}
		if err := checkAbortedIndex(disk, "a"); (err == nil) != tc.correct {
			t.Errorf("%s: checkAbortedIndex() = %v; want no error: %v", name, err, tc.correct)
		}
	}
}
