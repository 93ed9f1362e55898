package storage

import (
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/disk/seglog"
)

// identifyFolders decides about the folders that have records but no partition.metadata. The broker would
// take them for the current topic of that name, which may have been deleted and created again since.
func (in *Inspection) identifyFolders() {
	if in.node.ZooKeeper { // Logs from before Apache Kafka 2.8 have no topic id.
		return
	}
	for _, d := range in.dirs {
		for _, f := range d.Folders {
			lacksID := f.TopicID == [16]byte{} && f.Err == nil && f.TopicIDErr == nil
			if lacksID && f.State == seglog.FolderLive && f.HasData() {
				in.identifyFolder(folder{f, d})
			}
		}
	}
}

// identifyFolder takes the id from the node's own copy of the metadata if that counts on this replica, which
// shows that the broker had a log of that topic. If the topic has been replaced since, the broker then sees
// the difference. Any other folder is set aside, as Apache Kafka does with all of them.
func (in *Inspection) identifyFolder(f folder) {
	const problem = "the folder has records but no partition.metadata"
	self, topic := meta.NodeID(in.node.ID), in.metadata.image.Topic(f.Topic)
	p := topic.Partition(f.Partition)
	switch {
	case p == nil && in.metadata.complete: // checkExpected refuses it.
	case p != nil && slices.Contains(p.Replicas, self) &&
		(slices.Contains(p.ISR, self) || slices.Contains(p.ELR, self) || !isRefetchable(p, self)):
		f.TopicID, f.dir.identified = topic.ID, append(f.dir.identified, f.Folder)
		in.report(Warning, f.Path, problem, "The file is written again, with the topic id "+topic.ID.String()+".")
	default:
		f.State, f.dir.unidentified = seglog.FolderStray, append(f.dir.unidentified, f.Folder)
		in.doubt(f.TopicPartition)
		in.report(Warning, f.Path, problem, "It may be a deleted topic's, so it is renamed to -stray. "+
			"A replica on this broker fetches its records from the leader.")
	}
}

// saveIdentifications writes what identifyFolders decided for a directory.
func (in *Inspection) saveIdentifications(d *directory) error {
	for _, f := range d.identified {
		if err := in.withReserve(d, func() error { return f.SaveTopicID(in.fs, f.TopicID) }); err != nil {
			return err
		}
	}
	for _, f := range d.unidentified {
		if err := f.SetAside(in.fs); err != nil {
			return err
		}
	}
	return nil
}
