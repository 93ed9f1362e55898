package startup

import (
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/logdir"
)

const problemNoTopicID = "the folder has no partition.metadata"

// identifyFolders decides what happens to the folders that have no partition.metadata. The broker would
// otherwise treat them as logs of the current topic of that name, which may have been deleted and created
// again since.
func (pl *planner) identifyFolders() {
	if pl.ZooKeeper { // Logs from before Apache Kafka 2.8 have no topic id.
		return
	}
	for _, d := range pl.plan.Dirs {
		for _, f := range d.Folders {
			_, listed := d.RecoveryPoints[f.TopicPartition]
			switch {
			case !lacksTopicID(f), pl.staysOffline(f.TopicPartition):
			case f.State == logdir.FolderFuture:
				pl.setAsideUnidentified(folder{f, d}, Warning, "The folder is from an unfinished move between log directories, and is renamed with the suffix -stray. Start that move again.")
			case f.State == logdir.FolderLive && (f.HasData() || f.End() > 0 || listed):
				pl.identifyFolder(folder{f, d})
			case f.State == logdir.FolderLive: // It must not replace a log in another directory.
				pl.setAsideUnidentified(folder{f, d}, Warning,
					"The folder has no records. It is removed if it is empty, and otherwise renamed with the suffix -stray.")
			}
		}
	}
}

// lacksTopicID reports whether the folder could be read, and has no partition.metadata.
func lacksTopicID(f *logdir.Folder) bool {
	return f.TopicID == [16]byte{} && f.Err == nil && f.TopicIDErr == nil
}

// identifyFolder gives a folder the topic id from the node's own copy of the metadata, if that metadata
// relies on the folder. That shows that the broker had the folder open for that topic. If the topic has been
// replaced since, the broker then sees that the ids differ. Any other folder is set aside, as Apache Kafka
// does with all of them.
func (pl *planner) identifyFolder(f folder) {
	topic := pl.Image.Topic(f.Topic)
	switch p := topic.Partition(f.Partition); {
	case p == nil && pl.IsAuthoritative && f.HasData(): // checkFolderIsKnown reports it.
	case p != nil && pl.metadataReliesOn(p, f):
		f.TopicID, f.dir.Identified = topic.ID, append(f.dir.Identified, f.Folder)
		pl.report(Warning, f.Path, problemNoTopicID, "The file is written again with the topic id "+topic.ID.String()+".")
	case pl.Image.Broker(pl.Self) == nil:
		pl.markInDoubt(f.TopicPartition)
		pl.setAsideUnidentified(f, Loss, "This node has no copy of the metadata that would name its topic. Restore the file, unless other replicas have the records.")
	default:
		pl.markInDoubt(f.TopicPartition)
		pl.setAsideUnidentified(f, Warning, "The folder may be a deleted topic's, so it is renamed with the suffix -stray.")
	}
}

// metadataReliesOn reports whether p may elect this node, and has its replica in f rather than in another
// folder.
func (pl *planner) metadataReliesOn(p *meta.Partition, f folder) bool {
	self := pl.Self
	i := slices.Index(p.Replicas, self)
	if i < 0 || isRefetchable(p, self) && !slices.Contains(slices.Concat(p.ISR, p.ELR), self) {
		return false
	}
	if pl.WasOffline.Has(f.TopicPartition, pl.Image.Topic(f.Topic).ID) { // The last run had no folder open.
		return false
	}
	if i < len(p.Dirs) && !p.Dirs[i].Reserved() {
		return p.Dirs[i] == f.dir.ID
	}
	return !pl.AnyDirFailed && !slices.ContainsFunc(pl.folders[f.TopicPartition], func(other folder) bool {
		return other.dir != f.dir && other.State == logdir.FolderLive
	})
}

func (pl *planner) setAsideUnidentified(f folder, severity Severity, remedy string) {
	f.State, f.dir.Unidentified = logdir.FolderStray, append(f.dir.Unidentified, f.Folder)
	pl.report(severity, f.Path, problemNoTopicID, remedy)
}
