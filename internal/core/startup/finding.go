package startup

// Severity says what a finding means for the start.
type Severity int8

// The severities.
const (
	Warning  Severity = iota // The node logs it and starts.
	Loss                     // The node starts only after the operator has accepted the loss.
	Conflict                 // The node does not start until the folders are corrected.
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
}

// Key identifies an accepted finding. Changing the Problem text of a Loss therefore voids the
// acceptances that are stored on disk.
func (f *Finding) Key() string { return f.Path + ": " + f.Problem }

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
		f.Remedy += " To start without this data, run `kalda doctor --accept-loss` on the configuration file."
	}
	return f
}
