package startup

// Severity says what a finding means for the start.
type Severity int8

// The severities.
const (
	Warning  Severity = iota // The node logs it and starts.
	Loss                     // The files must be restored, or the operator must accept the loss.
	Conflict                 // The folders must be corrected.
)

// Finding describes data that is missing or in the wrong place.
type Finding struct {
	Severity Severity
	Path     string
	Problem  string
	Remedy   string
	Accepted bool // a Loss that the operator turned into a Warning
	// Acceptable marks a Warning that the operator can accept like a Loss; see Gap.Accepted.
	Acceptable bool
	// Replica names the replica that a Loss or a Conflict keeps offline. Without one, the node does not start.
	Replica string
}

// StopsNode reports whether the finding keeps the whole node from starting.
func (f Finding) StopsNode() bool { return f.Severity != Warning && f.Replica == "" }

// Key identifies an accepted finding. Changing the Problem text of a Loss therefore voids the
// acceptances that are stored on disk.
func (f Finding) Key() string { return f.Path + ": " + f.Problem }

// AcceptedRemedy replaces the remedy of a loss that the operator has accepted.
const AcceptedRemedy = "The loss was accepted with `kalda doctor --accept-loss`."

// AcceptedLosses holds the keys of the losses that the operator has accepted.
type AcceptedLosses map[string]bool

// NewFinding returns a finding. A Loss becomes a Warning if it was accepted.
func (a AcceptedLosses) NewFinding(s Severity, path, problem, remedy string) Finding {
	f := Finding{Severity: s, Path: path, Problem: problem, Remedy: remedy}
	switch {
	case s != Loss:
	case a[f.Key()]:
		f.Severity, f.Accepted, f.Remedy = Warning, true, AcceptedRemedy
	default:
		f.Remedy += " To continue without this data, run `kalda doctor --accept-loss` on the configuration file while the node is stopped."
	}
	return f
}
