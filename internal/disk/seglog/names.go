package seglog

import (
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/logdir"
)

type (
	// TopicPartition names a partition.
	TopicPartition = ident.TopicPartition
	// EpochEntry says which offset was the first of a leader epoch.
	EpochEntry = logdir.EpochEntry
)

// ErrCorrupt marks an error about invalid content in a file.
var ErrCorrupt = logdir.ErrCorrupt
