package backupfile

import (
	"fmt"
	"regexp"
	"strconv"
	"sync"
	"time"
)

// The folders below a backup's URL.
const (
	ManifestFolder = "manifests/"
	PackFolder     = "packs/"
	LeaseFolder    = "leases/"
)

const (
	timeLayout  = "20060102T150405Z"
	timePattern = `\d{8}T\d{6}Z`
	idPattern   = timePattern + `-[0-9a-f]{8}`
)

var (
	manifestKey = lazyPattern(`^manifests/(` + idPattern + `)(?:_(\d{6})-([0-9a-f]{8}))?\.manifest$`)
	packKey     = lazyPattern(`^packs/(` + idPattern + `)_(\d{8})_(\d{6})-([0-9a-f]{8})_(\d{5})\.pack$`)
	leaseKey    = lazyPattern(`^leases/(` + idPattern + `)_(` + idPattern + `)?_(` + timePattern + `)\.lease$`)
)

func lazyPattern(text string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(text) })
}

// ID names a backup. A backup's id sorts after those of all backups that had begun before it.
type ID string

// NewID returns an id that sorts after newest, even if the clock has gone back.
func NewID(now time.Time, newest ID, random uint32) ID {
	if earliest := newest.Time().Add(time.Second); now.Before(earliest) {
		now = earliest
	}
	return ID(fmt.Sprintf("%s-%08x", now.UTC().Format(timeLayout), random))
}

// Time returns the time in the id, or zero if it has none.
func (id ID) Time() time.Time {
	t, _ := time.Parse(timeLayout, string(id[:min(len(id), len(timeLayout))]))
	return t
}

// ManifestKey returns the key of the manifest that the backup itself writes.
func (id ID) ManifestKey() string { return ManifestFolder + string(id) + ".manifest" }

// ManifestKey names one revision of a manifest. A backup writes revision 0, and pruning writes trimmed ones.
type ManifestKey struct {
	Backup   ID
	Revision int
	Random   uint32 // keeps two prunes from writing the same object
}

// String returns the key.
func (k ManifestKey) String() string {
	if k.Revision == 0 {
		return k.Backup.ManifestKey()
	}
	return fmt.Sprintf("%s%s_%06d-%08x.manifest", ManifestFolder, k.Backup, k.Revision, k.Random)
}

// ParseManifestKey is the inverse of ManifestKey.String.
func ParseManifestKey(key string) (k ManifestKey, ok bool) {
	m := manifestKey().FindStringSubmatch(key)
	if m == nil {
		return k, false
	}
	// The pattern admits only numbers that fit, and absent ones are zero.
	k.Backup = ID(m[1])
	k.Revision, _ = strconv.Atoi(m[2])
	random, _ := strconv.ParseUint(m[3], 16, 32)
	k.Random = uint32(random)
	return k, k.String() == key
}

// PackID names a pack: the backup that wrote it, and its number among that backup's packs, from zero.
type PackID struct {
	Backup ID
	Number int
}

// String returns what the keys of all of the pack's revisions begin with.
func (p PackID) String() string { return fmt.Sprintf("%s%s_%08d", PackFolder, p.Backup, p.Number) }

// PackKey names one revision of a pack. A backup writes revision 0, and pruning writes smaller ones.
type PackKey struct {
	Pack     PackID
	Revision int
	Random   uint32 // keeps two prunes from writing the same object
	Chunks   int    // gives the size of the index, so that one request reads it
}

// String returns the key.
func (k PackKey) String() string {
	return fmt.Sprintf("%s_%06d-%08x_%05d.pack", k.Pack, k.Revision, k.Random, k.Chunks)
}

// ParsePackKey is the inverse of PackKey.String.
func ParsePackKey(key string) (k PackKey, ok bool) {
	m := packKey().FindStringSubmatch(key)
	if m == nil {
		return k, false
	}
	// The pattern admits only numbers that fit.
	k.Pack.Backup = ID(m[1])
	k.Pack.Number, _ = strconv.Atoi(m[2])
	k.Revision, _ = strconv.Atoi(m[3])
	random, _ := strconv.ParseUint(m[4], 16, 32)
	k.Random = uint32(random)
	k.Chunks, _ = strconv.Atoi(m[5])
	return k, true
}

// Lease says that a backup was running at some time. Its key holds all of it, so it cannot be half written.
type Lease struct {
	Backup ID
	Base   ID // the backup that it continues, or ""
	Time   time.Time
}

// String returns the key.
func (l Lease) String() string {
	return fmt.Sprintf("%s%s_%s_%s.lease", LeaseFolder, l.Backup, l.Base, l.Time.UTC().Format(timeLayout))
}

// ParseLease is the inverse of Lease.String.
func ParseLease(key string) (l Lease, ok bool) {
	m := leaseKey().FindStringSubmatch(key)
	if m == nil {
		return l, false
	}
	t, err := time.Parse(timeLayout, m[3])
	return Lease{Backup: ID(m[1]), Base: ID(m[2]), Time: t}, err == nil
}
