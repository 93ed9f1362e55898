package large

import (
	"fmt"
	"testing"

	"github.com/kalda/kalda/test/operator"
)

// memoryLimit is low enough that all nodes fit on one machine even if each reaches it.
const memoryLimit = 256 << 20

// initCluster lengthens the timeouts that the package comment lists.
var initCluster = operator.InitCluster.With(
	fmt.Sprint("--override kalda.memory.limit=", memoryLimit),
	"--override broker.session.timeout.ms=30000",
	"--override broker.heartbeat.interval.ms=1000",
	"--override controller.quorum.fetch.timeout.ms=15000",
	"--override controller.quorum.request.timeout.ms=15000",
	"--override controller.quorum.election.timeout.ms=5000",
	"--override initial.broker.registration.timeout.ms=600000",
	"--override replica.lag.time.max.ms=90000",
	"--override offsets.commit.timeout.ms=30000",
)

// forBrokers names all brokers in one kalda decommission, as the manual asks. How full the machine's file system
// is with other data must not matter.
func forBrokers(c operator.Command, ids []int) operator.Command {
	return c.Set("BROKER", ids[0]).And(ids[1:]...).With("--max-disk-percent 100")
}

func TestOptionsAreInTheManual(t *testing.T) {
	for _, c := range []operator.Command{initCluster, forBrokers(operator.Drain, []int{4, 5, 6})} {
		if _, err := c.Text(); err != nil {
			t.Error(err)
		}
	}
}
