//go:build processes

package growth

// exception is the reason why rows miss their aim. Its bound admits their present order of growth.
type exception struct {
	name    string
	bound   float64
	measure *measure // nil if it covers all measures of a row
	reason  string
}

// The bounds leave room for the noise of CPU times, and stay far below the next order of growth.
const (
	linear    = 2 * factor
	quadratic = 2 * factor * factor
)

// One operation, or an idle server, works on everything.
var (
	checkpointFiles = &exception{
		name: "checkpoint-files", bound: linear,
		reason: "a new log's entry and a new log start go into files that cover the whole directory. A start needs the first to notice a lost folder, and the second precedes the answer (seglog.Dir.writeCheckpoints)",
	}
	segmentTails = &exception{
		name: "segment-tails", bound: linear,
		reason: "only a segment's end shows that it was cut or that its successor was removed, and a later check would need a new state for each log (survey.reader.measureSegment)",
	}
	epochProbes = &exception{
		name: "epoch-probes", bound: linear,
		reason: "a stale epoch file can be wrong in any old entry, so opening a log reads the batches at each change of its leader epoch (seglog.epochAudit.verify)",
	}
	coveredMetadata = &exception{
		name: "covered-metadata", bound: linear,
		reason: "a start verifies the whole metadata log, twice where Apache Kafka does so once (storage.localMetadata.replay, seglog.OpenStandalone)",
	}
	scrapedMetadata = &exception{
		name: "scraped-metadata", bound: linear,
		reason: "a scrape walks the node's metadata of all topics (node.Node.describeCluster)",
	}
	periodicChecks = &exception{
		name: "periodic-checks", bound: linear,
		reason: "periodic tasks visit every partition (logdirs.Set.saveHighWatermarksOf, repair.repairer.repairLoop)",
	}
	fetcherForEachLeader = &exception{
		name: "fetchers", bound: linear,
		reason: "a follower has one fetcher for each leader, as in Apache Kafka",
	}
	activeSessions = &exception{
		name: "active-sessions", bound: factor,
		reason: "to answer its leader's ping, a follower reads the time at which each connection was last heard, so that reads share no list (ensemble.engine.TouchedSessions)",
	}
	indexesAfterAPrune = &exception{
		name: "indexes-after-a-prune", bound: linear,
		reason: "the first backup after a prune reads the index of every pack, to find the damaged ones",
	}
)

// Work on everything costs more than twelve times as much.
var (
	cleanerRounds = &exception{
		name: "cleaner-rounds", bound: 5 * factor,
		reason: "a busy cleaner plans all logs and writes the checkpoints once for each log.cleaner.backoff.ms, which is short in this row (logdirs.cleaner.claimDirtiest)",
	}
	manifestHistory = &exception{
		name: "manifest-history", bound: quadratic,
		reason: "each manifest names all earlier backups (backupfile.Manifest.Increments)",
	}
	watcherLists = &exception{
		name: "watcher-lists", bound: 4 * factor,
		reason: "removing a watch moves the later watchers of its path (ztree.Watches.DropSome). That is a small part of the cost: without it, the ratio still varies between 9 and 13",
	}
	longSlices = &exception{
		name: "long-slices", bound: 3 * factor, measure: allocated,
		reason: "the work is linear, but append enlarges a long slice in smaller steps than a short one, and so allocates more for each element",
	}
)
