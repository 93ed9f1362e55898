package startup

import (
	"errors"
	"fmt"

	"github.com/kalda/kalda/internal/core/meta"
)

// Candidate is a folder that is named after a replica, in a usable log directory.
type Candidate struct {
	TopicID  meta.UUID // zero if it has none, or if Err is set
	Err      error     // why the topic id cannot be read
	Future   bool      // It is the copy that an unfinished move was building.
	Marked   bool      // It has the marker of a move's last step, so another folder may be newer.
	Assigned bool      // The metadata names its directory.
}

// Wanted describes the replica for which Choose looks for a folder.
type Wanted struct {
	TopicID      meta.UUID // zero for a topic without an id
	IsNew        bool      // It cannot have had a log before.
	AnyDirFailed bool      // A log directory cannot be read.
	// Replaceable is set if the metadata places the replica in no failed directory, and IsDispensable holds. It
	// was then most likely assigned while the broker was down. If not, an empty log hides no committed record.
	Replaceable bool
	// An old copy of a compacted log may hold keys that the other replicas have deleted since.
	CompactedAndReplicated bool
}

// NoFolder is the result of Choose for a replica that starts with an empty log.
const NoFolder = -1

var errMayBeOffline = errors.New("its log may be in a log directory that is unavailable")

// Choose returns the index of a replica's current folder, or NoFolder. An error means that the replica must
// stay offline, because using any folder, or creating one, could hide its log.
//
// The metadata cannot rule out a failed directory: during a move it names the destination while the source
// still takes appends.
func Choose(w Wanted, folders []Candidate) (int, error) {
	best := NoFolder
	for i, f := range folders {
		if w.canUse(f) && (best == NoFolder || w.prefers(f, folders[best])) {
			best = i
		}
	}
	// A folder that turns out to be an older topic's is replaced by an empty log, which hides any other.
	for i, f := range folders {
		matters := i == best || !f.Future
		mayHideAnother := len(folders) > 1 || w.AnyDirFailed || f.Future
		if f.Err != nil && matters && mayHideAnother {
			return NoFolder, fmt.Errorf("cannot tell which folder holds its log: %w", f.Err)
		}
	}
	if best == NoFolder && w.Replaceable {
		return NoFolder, nil
	}
	found := best != NoFolder && !folders[best].Future
	unproven := !found || w.lacksID(folders[best])
	mayHaveAnotherLog := unproven && !w.IsNew
	mayHaveMoved := found && folders[best].Marked
	if w.AnyDirFailed && (mayHaveAnotherLog || mayHaveMoved) {
		return NoFolder, errMayBeOffline
	}
	return best, nil
}

// IsOtherTopic reports whether both topic ids are known, and differ.
func IsOtherTopic(found, want meta.UUID) bool {
	return found != want && found != (meta.UUID{}) && want != (meta.UUID{})
}

func (w Wanted) canUse(f Candidate) bool {
	mayBeOld := f.Future && !f.Assigned
	return !IsOtherTopic(f.TopicID, w.TopicID) && !(mayBeOld && (w.IsNew || w.CompactedAndReplicated))
}

// lacksID reports whether nothing tells a usable folder from a deleted topic's.
func (w Wanted) lacksID(f Candidate) bool {
	return f.Err == nil && f.TopicID == meta.UUID{} && w.TopicID != meta.UUID{}
}

// prefers reports whether a is more likely than b to be the current folder.
func (w Wanted) prefers(a, b Candidate) bool {
	switch {
	case a.Future != b.Future:
		return b.Future
	case w.lacksID(a) != w.lacksID(b):
		return w.lacksID(b)
	case a.Marked != b.Marked:
		return b.Marked
	}
	return a.Assigned && !b.Assigned
}
