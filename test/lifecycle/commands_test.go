package lifecycle

import (
	"slices"
	"testing"

	"github.com/kalda/kalda/test/operator"
)

// The commands that only this suite runs.
var (
	addNode     = operator.Printed("init", "Add a node", "--add")
	replaceNode = operator.Printed("init", "Replace a node", "--replace")
	renew       = operator.Printed("init", "Renew the certificates", "--renew")
	renewTrust  = operator.Printed("init", "Replace the authorities", "trust$")
	renewSign   = operator.Printed("init", "Replace the authorities", "sign$")
	renewRetire = operator.Printed("init", "Replace the authorities", "retire$")

	allowProducer     = operator.Printed("secure", "Manage ACLs", "--producer --topic orders- ")
	allowTransactions = operator.Printed("secure", "Manage ACLs", "--transactional-id shop-")
	allowConsumer     = operator.Printed("secure", "Manage ACLs", "--consumer")
	createTopic       = operator.Printed("topics-and-groups", "Create a topic", "--create")
	setRetention      = operator.Printed("topics-and-groups", "Change the retention", "--alter")

	balance = operator.Printed("balance", "Fill new brokers", "--execute")

	takeBackup    = operator.Printed("backup", "Back up", "--to")
	verifyBackup  = operator.Printed("backup", "Verify backups", "verify")
	restoreBackup = operator.Printed("backup", "Restore", "new1")
	keepStandby   = operator.Printed("mirror", "Keep a standby", "kalda mirror")
	rehearse      = operator.Printed("mirror", "Rehearse", "--dry-run")
	failOver      = operator.Printed("mirror", "Fail over", "failover")
	listUncopied  = operator.Printed("mirror", "Switch back", "mirror status")
	unlockSchemas = operator.Printed("mirror", "Switch back", "cleanup.policy")
	deleteTopics  = operator.Printed("mirror", "Switch back", "--delete ")
	mirrorBack    = operator.Printed("mirror", "Switch back", "mirror --source")
	promoteBack   = operator.Printed("mirror", "Switch back", "mirror promote")
)

// initOptions keep records for 90 days, and enforce that within seconds. Small internal topics save CPU time.
var initOptions = []string{
	"--schema-registry",
	"--override log.retention.hours=2160",
	"--override log.initial.task.delay.ms=1000",
	"--override log.retention.check.interval.ms=2000",
	"--override offsets.topic.num.partitions=4",
	"--override transaction.state.log.num.partitions=4",
}

func TestEveryCommandIsInTheManual(t *testing.T) {
	withOptions := []operator.Command{
		operator.InitCluster.With(initOptions...),
		addNode.With("--voter"),
		takeBackup.With("--start-over '.*'"),
	}
	for _, c := range slices.Concat(operator.All(), withOptions) {
		if _, err := c.Text(); err != nil {
			t.Error(err)
		}
	}
}
