package logdir

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
)

// Suffixes of segment files and of partition folders.
const (
	SuffixLog       = ".log"
	SuffixIndex     = ".index"
	SuffixTimeIndex = ".timeindex"
	SuffixTxnIndex  = ".txnindex"
	SuffixSnapshot  = ".snapshot"
	SuffixDeleted   = ".deleted"
	SuffixCleaned   = ".cleaned"
	SuffixSwap      = ".swap"

	SuffixDirDelete = "-delete"
	SuffixDirFuture = "-future"
	SuffixDirStray  = "-stray"

	MaxNameLength = 255 // the longest name, in bytes, that file systems allow
)

// SegmentSuffixes lists the files of a segment, with the log file first.
var SegmentSuffixes = [...]string{SuffixLog, SuffixIndex, SuffixTimeIndex, SuffixTxnIndex}

// Names of files and folders in a log directory or in a partition folder.
const (
	FileLock              = ".lock"
	FileBootID            = ".kalda_boot"      // the machine's boot id
	FileSyncedMarker      = ".kalda_synced"    // exists while all logs sync every append
	FileSwitchMarker      = ".kalda_switching" // exists while a Move replaces a folder
	FileDamageHints       = ".kalda_damage"    // the offsets of a log's holes
	FileCleanShutdown     = ".kafka_cleanshutdown"
	FileMetaProperties    = "meta.properties"
	FileRecoveryPoints    = "recovery-point-offset-checkpoint"
	FileStartOffsets      = "log-start-offset-checkpoint"
	FileHighWatermarks    = "replication-offset-checkpoint"
	FileCleanedOffsets    = "cleaner-offset-checkpoint"
	FileEpochs            = "leader-epoch-checkpoint"
	FilePartitionMetadata = "partition.metadata"
	MetadataLogName       = "__cluster_metadata-0"
	RemoteCacheName       = "remote-log-index-cache"
)

// SegmentName returns the name of a segment's files without their suffix.
func SegmentName(base batch.Offset) string { return fmt.Sprintf("%020d", int64(base)) }

// ParseSegmentName splits the name of a segment's file into its base offset and its suffix. ok is false for
// any other name.
func ParseSegmentName(name string) (base batch.Offset, suffix string, ok bool) {
	i := strings.IndexByte(name, '.')
	if i != 20 {
		return 0, "", false
	}
	n, err := strconv.ParseInt(name[:i], 10, 64)
	if err != nil || n < 0 {
		return 0, "", false
	}
	return batch.Offset(n), name[i:], true
}

// LogName returns the name of a log's folder.
func LogName(topic string, partition int32) string { return topic + "-" + strconv.Itoa(int(partition)) }

// ParseLogName is the inverse of LogName. The partition number follows the last dash. ok is false for an
// unrelated folder, and for a name that UniqueFolderName returned.
func ParseLogName(name string) (topic string, partition int32, ok bool) {
	i := strings.LastIndexByte(name, '-')
	if i <= 0 || i == len(name)-1 {
		return "", 0, false
	}
	n, err := strconv.ParseInt(name[i+1:], 10, 32)
	if err != nil || n < 0 || name[i+1:] != strconv.FormatInt(n, 10) {
		return "", 0, false
	}
	return name[:i], int32(n), true
}

// UniqueFolderName returns a name of the form TOPIC-PARTITION.RANDOM-SUFFIX for a deleted, stray or future
// log. It shortens the topic if the name would be too long.
func UniqueFolderName(topic string, partition int32, suffix string) string {
	var id [16]byte
	_, _ = rand.Read(id[:]) // never fails
	return folderNameWithID(topic, partition, id, suffix)
}

func folderNameWithID(topic string, partition int32, id [16]byte, suffix string) string {
	tail := UniqueNameTail(partition, hex.EncodeToString(id[:]), suffix)
	return topic[:min(len(topic), MaxNameLength-len(tail))] + tail
}

// UniqueNameTail returns what follows the topic in the result of UniqueFolderName.
func UniqueNameTail(partition int32, id, suffix string) string {
	return "-" + strconv.Itoa(int(partition)) + "." + id + suffix
}

// SuffixDamaged is appended to the names of files that hold what recovery or TruncateAtDamage removed from a
// log. A number follows it if that name is taken. No broker reads these files.
const SuffixDamaged = ".damaged"

// FileResetMarker names an empty file that exists while all segments are being replaced by an empty one. It
// tells the next startup that the folder's segments were removed on purpose, and were not lost.
const FileResetMarker = "00000000000000000000.resetting" + SuffixDeleted

var folderStates = map[string]FolderState{
	SuffixDirFuture: FolderFuture, SuffixDirStray: FolderStray, SuffixDirDelete: FolderDeleted,
}

// ParseFolderName is the inverse of LogName and of UniqueFolderName. ok is false for an unrelated name.
func ParseFolderName(name string) (tp ident.TopicPartition, state FolderState, ok bool) {
	const idLength = 32
	if dot := strings.LastIndexByte(name, '.'); dot >= 0 && len(name) > dot+1+idLength {
		id, suffix := name[dot+1:][:idLength], name[dot+1+idLength:]
		if _, err := hex.DecodeString(id); err == nil && folderStates[suffix] != FolderLive {
			name, state = name[:dot], folderStates[suffix]
		}
	}
	tp.Topic, tp.Partition, ok = ParseLogName(name)
	return tp, state, ok
}
