package logdir

import (
	"encoding/binary"
	"encoding/hex"
	"path/filepath"
	"strings"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
)

// ReplacedFolder describes the former folder of a log that a repair has replaced. It is named like a stray,
// but the 32 hexadecimal digits of the name are not random. They hold the first four bytes of the topic id,
// and the last leader epoch and the end that the new log must have before this folder may be deleted.
type ReplacedFolder struct {
	TopicID   [16]byte
	LastEpoch batch.Epoch
	End       batch.Offset
}

// Name returns the folder's name.
func (f ReplacedFolder) Name(tp ident.TopicPartition) string {
	id := f.TopicID
	binary.BigEndian.PutUint32(id[4:], uint32(f.LastEpoch))
	binary.BigEndian.PutUint64(id[8:], uint64(f.End))
	return folderNameWithID(tp.Topic, tp.Partition, id, SuffixDirStray)
}

// ParseReplacedFolder reads the name of a folder that has the given topic id. ok is false for other strays.
func ParseReplacedFolder(name string, topicID [16]byte) (f ReplacedFolder, ok bool) {
	digits, isStray := strings.CutSuffix(name[strings.LastIndexByte(name, '.')+1:], SuffixDirStray)
	id, err := hex.DecodeString(digits)
	if !isStray || err != nil || len(id) != len(topicID) || [4]byte(id) != [4]byte(topicID[:]) {
		return f, false
	}
	return ReplacedFolder{
		TopicID:   topicID,
		LastEpoch: batch.Epoch(binary.BigEndian.Uint32(id[4:])),
		End:       batch.Offset(binary.BigEndian.Uint64(id[8:])),
	}, true
}

// AsReplaced returns what the folder's name says, if it is a ReplacedFolder.
func (f *Folder) AsReplaced() (name ReplacedFolder, ok bool) {
	if f.State != FolderStray {
		return name, false
	}
	return ParseReplacedFolder(filepath.Base(f.Path), f.TopicID)
}

// IsReplaced reports whether f is a ReplacedFolder.
func (f *Folder) IsReplaced() bool {
	_, ok := f.AsReplaced()
	return ok
}
