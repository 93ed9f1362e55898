package startup

import (
	"cmp"
	"slices"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/batch"
	"github.com/kalda/kalda/internal/format/ident"
	"github.com/kalda/kalda/internal/format/logdir"
)

// Input is what a node knows before its start, besides its directories.
type Input struct {
	Metadata
	Self          meta.NodeID
	ZooKeeper     bool     // ZooKeeper mode
	LogDirs       []string // log.dirs; empty without the broker role
	CleanupPolicy string   // log.cleanup.policy
	AnyDirFailed  bool     // A log directory cannot be read.
	Accepted      AcceptedLosses
	WasOffline    OfflineReplicas // Plan.Offline of the last start
	Aliases       []Alias
	// Due is nil at a start. A running broker lists the replicas of WasOffline that are to be judged again. The
	// others stay offline, and the directories' surveys cover only WasOffline.
	Due map[ident.TopicPartition]bool
}

// Metadata is the node's copy of the metadata, which may be outdated.
type Metadata struct {
	Image           *meta.Image
	End             batch.Offset       // of the metadata log
	IsAuthoritative bool               // No other node can have more, so an unknown topic does not exist.
	DamageNote      string             // a sentence about damage at the end of the metadata log, or ""
	Deleted         map[meta.UUID]bool // topics that are known to be deleted
	WasCompacted    map[string]bool    // topics that are known to have been compacted
	MayBeTiered     map[string]bool    // topics whose folders may begin after their log start
	LacksRemoteTier []string           // tiered topics, if this broker has no tiered storage
}

// Dir is a readable directory. In a Plan, its Survey is corrected, and the fields from Distrusted on say what
// the start changes in it.
type Dir struct {
	*logdir.Survey
	ID              meta.UUID // zero if it has none
	Formatted       bool
	HoldsPartitions bool // It is one of a broker's log.dirs.
	// LastUsedByApache is set if the last broker to use the directory was not Kalda.
	LastUsedByApache bool
	// LostLogs has the logs with a stored replica.DoubtLost. It is needed only if a folder IsReplaced.
	LostLogs map[ident.TopicPartition]bool

	Distrusted         bool             // Its logs are to be recovered as after a power loss.
	CheckpointsChanged bool             // Its checkpoints are to be saved.
	GapsChanged        []*logdir.Folder // the folders whose Gaps are to be saved
	Reinstated         []Reinstatement
	Superseded         []*logdir.Folder // the folders to mark as the source of a move
	Identified         []*logdir.Folder // the folders that are to get a topic id
	Unidentified       []*logdir.Folder // the folders to set aside because they have no topic id
}

// isLiveCopy reports whether d may have been copied while its node ran, so that its files differ in age.
func (d *Dir) isLiveCopy() bool { return d.Copied && !d.Clean }

// Action is what a start does with a replica, as the doctor prints it.
type Action string

// The actions.
const (
	Open        Action = "open"
	OpenInDoubt Action = "open in doubt"
	CopyAgain   Action = "copy again if another replica has the missing offsets"
	KeepOffline Action = "keep offline"
	Refuse      Action = "refuse"
)

// Plan is what a start does.
type Plan struct {
	Actions  map[ident.TopicPartition]Action // for each replica that the metadata places on the node
	Offline  OfflineReplicas                 // the replicas that the broker must not open
	Findings []Finding                       // the reasons
	Dirs     []*Dir                          // in the order of the input
	InDoubt  map[ident.TopicPartition]bool   // the logs that may lack their newest records
	Missing  MissingOffsets
	Unclean  bool // The broker leaves the ISR and ELR.

	Unassigned Unassigned
}

// Opens reports whether the broker may open a replica that the metadata places on it.
func (p *Plan) Opens(tp ident.TopicPartition) bool {
	action, assigned := p.Actions[tp]
	return assigned && action != KeepOffline && action != Refuse
}

type planner struct {
	Input
	plan     Plan
	folders  map[ident.TopicPartition][]folder
	replaced []folder // the readable folders that a repair has set aside
}

// folder is a partition's folder and the directory that holds it.
type folder struct {
	*logdir.Folder
	dir *Dir
}

// Make compares the folders with the metadata, in both directions. It does not change its arguments.
func Make(in Input, dirs []Dir) Plan {
	pl := &planner{Input: in, folders: map[ident.TopicPartition][]folder{}}
	pl.plan.Offline = OfflineReplicas{}
	pl.plan.Unassigned = Unassigned{}
	pl.plan.Actions = map[ident.TopicPartition]Action{}
	pl.plan.InDoubt = map[ident.TopicPartition]bool{}
	pl.plan.Missing = MissingOffsets{}
	for _, d := range dirs {
		d.Survey = d.Clone()
		pl.plan.Dirs = append(pl.plan.Dirs, &d)
		for _, f := range d.Folders {
			pl.folders[f.TopicPartition] = append(pl.folders[f.TopicPartition], folder{f, &d})
			if f.IsReplaced() && f.Err == nil && len(f.Segments) > 0 {
				pl.replaced = append(pl.replaced, folder{f, &d})
			}
		}
	}
	pl.keepOfflineUnlessDue()
	pl.checkLinks()
	pl.keepOfflineWithoutMetadata()
	pl.identifyFolders()
	for _, d := range pl.plan.Dirs {
		pl.checkLastRun(d)
	}
	if len(pl.LogDirs) == 0 {
		return pl.plan
	}
	for t := range pl.Image.Topics() {
		if slices.Contains(pl.LacksRemoteTier, t.Name) { // They are refused for that reason, and no other.
			continue
		}
		for n, p := range t.Partitions {
			if p != nil && slices.Contains(p.Replicas, pl.Self) && !pl.isInUse(t, int32(n)) {
				r := pl.newReplica(t, int32(n))
				pl.plan.Actions[r.TopicPartition] = pl.decide(r)
			}
		}
	}
	for _, d := range pl.plan.Dirs {
		pl.checkUnassigned(d)
	}
	pl.finishOffline(dirs)
	return pl.plan
}

func (pl *planner) decide(r *replica) Action {
	if pl.staysOffline(r.TopicPartition) {
		return KeepOffline
	}
	earlier, wasUnclean := len(pl.plan.Findings), pl.plan.Unclean
	pl.reinstateReplacedFolder(r)
	pl.checkReplica(r)
	needsOperator := slices.ContainsFunc(pl.plan.Findings[earlier:], Finding.StopsNode)
	switch {
	case needsOperator && pl.isDirMissing(r):
		return Refuse
	case needsOperator:
		pl.keepOffline(r.TopicPartition, r.topicID, earlier)
		pl.plan.Unclean = wasUnclean // It cannot lead, so the broker's other replicas may stay eligible.
		return KeepOffline
	case len(pl.plan.Missing[r.TopicPartition]) > 0 && r.replicated:
		return CopyAgain
	case pl.plan.InDoubt[r.TopicPartition]:
		return OpenInDoubt
	}
	return cmp.Or(pl.plan.Actions[r.TopicPartition], Open)
}

func (pl *planner) report(s Severity, path, problem, remedy string) {
	pl.plan.Findings = append(pl.plan.Findings, pl.Accepted.NewFinding(s, path, problem, remedy))
}

// markInDoubt records that a replica may lack records that it once had, which also makes the start unclean.
func (pl *planner) markInDoubt(tp ident.TopicPartition) {
	pl.plan.Unclean = true
	pl.plan.InDoubt[tp] = true
}

// reportLoss reports that a replica lacks its newest records, or all of them.
func (pl *planner) reportLoss(r *replica, path, problem, remedy string) {
	pl.markInDoubt(r.TopicPartition)
	if r.refetchable {
		pl.report(Warning, path, problem, "The replica leaves the ISR and fetches the records from the leader.")
		return
	}
	pl.report(Loss, path, problem, "No other replica is known to be complete. "+remedy)
}
