package meta

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
)

// ErrUnsupported means that the metadata is intact, but that this release cannot handle it.
var ErrUnsupported = errors.New("this release of Kalda cannot use the cluster's metadata")

// Values of ZkMigrationState (KIP-866).
const (
	preMigration  = 2 // A migrating quorum has started, and has not copied ZooKeeper's metadata yet.
	postMigration = 3 // The migration is over, although a retired broker's registration may remain.
)

// CheckFeatures returns ErrUnsupported if a finalized feature has a level that this software does not know.
// It would misread the records of that level, and drop their new fields from its snapshots. Only an
// up-to-date image should be checked, because an old log begins at levels that the cluster left long ago.
func (i *Image) CheckFeatures(kraftVersion int16) error {
	levels, supported := i.FinalizedFeatures(kraftVersion), SupportedFeatures()
	for _, name := range sortedKeys(levels) {
		if reason := unsupportedReason(supported, name, levels[name]); reason != "" {
			return fmt.Errorf("%w: %s is at level %d, and this node %s. Run a release that supports that level",
				ErrUnsupported, name, levels[name], strings.TrimSuffix(reason, "."))
		}
	}
	return nil
}

// CheckMigration returns ErrUnsupported while a migration from ZooKeeper needs its controller to talk to
// ZooKeeper, or to brokers in ZooKeeper mode. This software would never tell those brokers about a new
// leader.
func (i *Image) CheckMigration() error {
	const advice = "Run Apache Kafka 3.9 on the controllers until every broker is in KRaft mode"
	if i.zkMigrationState == preMigration {
		return fmt.Errorf("%w: a migration from ZooKeeper (KIP-866) has begun, and has not copied the metadata yet. %s", ErrUnsupported, advice)
	}
	for b := range i.Brokers() {
		if b.Migrating && i.zkMigrationState != postMigration {
			return fmt.Errorf("%w: a migration from ZooKeeper (KIP-866) is under way, and broker %d is registered in ZooKeeper mode. %s, or is unregistered", ErrUnsupported, b.ID, advice)
		}
	}
	return nil
}

// CheckController returns why this software must not be a controller of the cluster, or nil.
func (i *Image) CheckController(kraftVersion int16) error {
	return cmp.Or(i.CheckFeatures(kraftVersion), i.CheckMigration())
}
