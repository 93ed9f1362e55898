//go:build long

package seglog

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/kalda/kalda/internal/disk/vfs"
	"github.com/kalda/kalda/internal/format/batch"
)

func TestMoveEndsWithTheFilesOfItsSource(t *testing.T) {
	t.Parallel()
	for seed := range uint64(150) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			disk, random := vfs.NewMem(), rand.New(rand.NewPCG(seed, 0))
			r := newMove(t, disk)
			for range 25 {
				l, config := r.log, testConfig()
				config.Tiered = seed%2 == 0
				l.SetConfig(config)
				inside := l.LocalStart() + batch.Offset(random.IntN(int(l.EndOffset()-l.LocalStart())/3+1)*3)
				var err error
				switch random.IntN(10) {
				case 0:
					err = l.TruncateTo(inside)
				case 1:
					err = l.SetStart(inside)
				case 2:
					l.PinLeaderStart()
					_, err = l.DeleteBefore(inside)
				case 3:
					disk = disk.AfterKill()
					r.restart(t, disk)
				case 4:
					_, err = r.mover.Copy(1, 500)
				case 5, 6:
					r.catchUp(t)
				default:
					for range 20 {
						mustAppend(t, l, oneBatch(t, l.EndOffset(), 3, 1000+random.Int64N(1<<20), 9))
					}
					end := l.EndOffset()
					err = l.AppendAborted(AbortedTxn{ProducerID: random.Int64(), First: end - 3, Last: end - 1, LastStable: end})
				}
				noErrors(t, err)
			}
			r.finishAndCompare(t)
		})
	}
}
