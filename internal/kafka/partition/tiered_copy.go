package partition

// A mirror or a restore can write years of a tiered topic within hours, and faster than the store takes them.
// So each replica uploads and deletes a copy's segments as they fill, instead of at the usual intervals. If
// the uploads fall behind all the same, the leader makes the copier wait.

// maxOverdueSegments bounds the segments of a copy that are past their local retention and await an upload.
// It protects the followers, whose free space the leader does not know.
const maxOverdueSegments = 4

// PacingDir is a Dir that can keep up with a tiered copy.
type PacingDir interface {
	// ScheduleRetention soon applies retention to the tiered copies. It does not block.
	ScheduleRetention()
	// HalfFull reports whether the file system is known to have less than half of its space free.
	HalfFull() bool
}

// IsTieredCopy reports whether the topic is a mirror or a restore whose segments are uploaded.
func (c *Config) IsTieredCopy() bool {
	return c.IsMirror() && c.Tiering.Enabled && !c.Tiering.CopyDisabled
}

// pacingDir returns nil unless the partition is a tiered copy.
func (p *Partition) pacingDir() PacingDir {
	if p.env.Remote == nil || !p.Config().IsTieredCopy() {
		return nil
	}
	dir, _ := p.Dir().(PacingDir)
	return dir
}

// scheduleTiering brings forward the uploads and local deletions of a tiered copy.
func (p *Partition) scheduleTiering() {
	if dir := p.pacingDir(); dir != nil {
		p.env.Remote.ScheduleUploads(p)
		dir.ScheduleRetention()
	}
}

// awaitsUploads reports whether a tiered copy takes no more batches until an upload has freed some space. A
// segment with an open transaction does not count, since it needs further batches.
func (p *Partition) awaitsUploads() bool {
	dir := p.pacingDir()
	if dir == nil {
		return false
	}
	limit := maxOverdueSegments
	if dir.HalfFull() {
		limit = 1
	}
	sealed, err := p.Log().SealedSegmentsFrom(p.env.Remote.ConfirmedEnd(p))
	if err != nil || len(sealed) < limit {
		return false // The append reports any error.
	}
	expired, err := p.Log().ExpiredUpTo(p.env.Now().UnixMilli(), p.Bound(ReadCommitted))
	return err == nil && expired >= sealed[limit-1].End
}
