package seglog

import "github.com/kalda/kalda/internal/format/logdir"

// EpochEntry says which offset was the first of a leader epoch.
type EpochEntry = logdir.EpochEntry

// ErrCorrupt marks an error about invalid content in a file.
var ErrCorrupt = logdir.ErrCorrupt
