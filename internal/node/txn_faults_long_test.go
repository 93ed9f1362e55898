//go:build long

package node

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/kerr"
)

// EndTxn and the time-out come at the same time, again and again: who was told of a commit has it, and who
// was refused has nothing.
func TestTxn_EndAgainstTheTimeOut(t *testing.T) {
	eachVersion(t, func(t *testing.T, v2 bool) {
		r := mustBoot(t, emptyDisk(t), "transaction.abort.timed.out.transaction.cleanup.interval.ms=1")
		defer r.end()
		x := &tx{r: r, id: "x", v2: v2}
		must(t, r.create("a", 1))
		var committed []string
		refused := 0
		for i := range 60 {
			value := fmt.Sprint(i)
			must(t, x.init(10*time.Millisecond))
			err := x.send("a", 0, value)
			if err == nil {
				time.Sleep(time.Duration(8000+100*i) * time.Microsecond) // 8 to 14 ms
				err = x.end(true)
			}
			switch {
			case err == nil:
				committed = append(committed, value)
			case errors.Is(err, kerr.InvalidTxnState), errors.Is(err, kerr.ProducerFenced),
				errors.Is(err, kerr.InvalidProducerEpoch), errors.Is(err, kerr.ConcurrentTransactions):
				refused++
			default:
				t.Fatalf("transaction %d: %v", i, err)
			}
		}
		must(t, x.init(time.Minute)) // the last one has ended
		r.expect("a", 0, strings.Join(committed, " "))
		if refused == 0 {
			t.Error("nothing timed out")
		}
		t.Logf("%d committed, %d refused", len(committed), refused)
	})
}
