package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Severity says how serious a finding is.
type Severity int8

// The severities. Their values are the doctor's exit codes.
const (
	Info    Severity = iota // worth knowing, but needs no action
	Warning                 // clients are served, but that is at risk
	Error                   // clients fail, or data is lost
)

func (s Severity) String() string { return [...]string{"info", "warning", "error"}[s] }

// MarshalText returns the severity's name.
func (s Severity) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// Finding is one cause of trouble.
type Finding struct {
	Name     Name
	Severity Severity
	Node     string // the id of the node that it concerns; empty if there is no single one
	Where    string // the node, partitions or topics that it concerns
	Cause    string // a clause in lower case
	Effect   string // sentences about what clients notice, which cover the symptoms
	Next     string // the next step, with its command
	Symptoms []Name // what would be findings of their own if this one did not explain them

	// Explained holds those findings themselves.
	Explained []Finding
	// Category is the doctor's category, such as "disk".
	Category string
	// Advisory marks a warning that a healthy cluster can have for good. Scripts go by the doctor's exit code,
	// so outside strict mode the doctor only remarks on it.
	Advisory bool
	// Margin marks a warning about what has not failed yet, or about one application. It changes the
	// doctor's exit code only on request.
	Margin bool
}

// AffectsPartitions reports whether the finding, or a symptom of it, is a state that PartitionState returns.
func (f *Finding) AffectsPartitions() bool {
	isState := func(n Name) bool { return n == PartitionOffline || n == UnderMinISR || n == UnderReplicated }
	return isState(f.Name) || slices.ContainsFunc(f.Symptoms, isState)
}

// explain makes another finding a symptom of f, which becomes at least as severe.
func (f *Finding) explain(symptom *Finding) {
	f.Severity = max(f.Severity, symptom.Severity)
	f.Explained = append(f.Explained, *symptom)
	f.Effect += " Also, " + symptom.Cause + "."
	if !slices.Contains(f.Symptoms, symptom.Name) {
		f.Symptoms = append(f.Symptoms, symptom.Name)
	}
}

// subject is what a finding is about: its fields Node and Where.
type subject struct{ node, where string }

func (s subject) String() string { return s.where }

func (s subject) finding(name Name, severity Severity, cause, next string) *Finding {
	return &Finding{
		Name: name, Severity: severity, Node: s.node, Where: s.where,
		Cause: cause, Effect: kinds[name].effect, Next: next, Category: name.Category(),
	}
}

// findingList collects the findings of one evaluation.
type findingList struct {
	findings      []*Finding
	hidesSettings bool // The reader may not see the nodes' settings.
}

func (l *findingList) add(f *Finding) *Finding {
	l.findings = append(l.findings, f)
	return f
}

// addMargin adds a warning about the margin that is left.
func (l *findingList) addMargin(s subject, name Name, cause, next string) *Finding {
	f := s.finding(name, Warning, cause, next)
	f.Margin = true
	return l.add(f)
}

// addOrFold makes f a symptom of cause, or a finding of its own if cause is nil. It returns the one listed.
func (l *findingList) addOrFold(f, cause *Finding) *Finding {
	if cause == nil {
		return l.add(f)
	}
	cause.explain(f)
	return cause
}

// sorted returns the findings, the most severe first.
func (l *findingList) sorted() (all []Finding) {
	for _, f := range l.findings {
		all = append(all, *f)
	}
	slices.SortStableFunc(all, func(a, b Finding) int { return cmp.Compare(b.Severity, a.Severity) })
	return all
}

// maxExamples bounds the names that one finding lists.
const maxExamples = 5

// examples counts things, and keeps the names of the first few.
type examples struct {
	count int
	names []string
}

func (e *examples) add(name string) {
	e.count++
	if len(e.names) < maxExamples {
		e.names = append(e.names, name)
	}
}

func (e *examples) String() string {
	list := strings.Join(e.names, ", ")
	if more := e.count - len(e.names); more > 0 {
		return fmt.Sprintf("%s and %d more", list, more)
	}
	return list
}

// Abbreviate joins the first few names, and says how many more there are.
func Abbreviate(names []string) string {
	return (&examples{len(names), names[:min(len(names), maxExamples)]}).String()
}
