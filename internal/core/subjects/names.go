package subjects

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	// DefaultContext is the context of subjects that name none.
	DefaultContext = "."
	// AnyContext begins a prefix that matches subjects of all contexts.
	AnyContext = ":*:"

	maxSubjectBytes = 1024
)

// Split separates a subject such as ":.staging:orders" into its context ".staging" and its name "orders".
func Split(subject string) (context, name string) {
	if !strings.HasPrefix(subject, ":.") {
		return DefaultContext, subject
	}
	context, name, _ = strings.Cut(subject[1:], ":")
	return context, name
}

// Qualify returns the stored form of a subject. It lies in the given context unless it names its own.
func Qualify(context, subject string) string {
	if strings.HasPrefix(subject, ":.") {
		context, subject = Split(subject)
	}
	if context == DefaultContext {
		return subject
	}
	return ":" + context + ":" + subject
}

// Sibling returns the subject that a reference or an alias in another subject means.
func Sibling(of, subject string) string { return Qualify(contextOf(of), subject) }

// Absolute returns a name that means the subject in every context. It spells out even the default context.
func Absolute(subject string) string { return ":" + contextOf(subject) + ":" + nameOf(subject) }

// IsScope reports whether a subject stands for the whole registry or a whole context, as it may for settings.
func IsScope(subject string) bool { return nameOf(subject) == "" }

// HasPrefix reports whether a subject matches a listing's subjectPrefix.
func HasPrefix(subject, prefix string) bool {
	if rest, ok := strings.CutPrefix(prefix, AnyContext); ok {
		return strings.HasPrefix(nameOf(subject), rest)
	}
	return contextOf(subject) == contextOf(prefix) && strings.HasPrefix(nameOf(subject), nameOf(prefix))
}

func contextOf(subject string) string {
	context, _ := Split(subject)
	return context
}

func nameOf(subject string) string {
	_, name := Split(subject)
	return name
}

func checkSubject(subject string) error {
	name := nameOf(subject)
	reserved := name == "__GLOBAL" || name == "__EMPTY" || strings.HasPrefix(name, AnyContext)
	printable := utf8.ValidString(subject) && !strings.ContainsFunc(subject, unicode.IsControl)
	if reserved || !printable || len(subject) > maxSubjectBytes || subject != Qualify(DefaultContext, subject) {
		return InvalidSubject.Errorf("The subject %.100q is reserved, has control characters, or is longer than %d bytes.",
			subject, maxSubjectBytes)
	}
	return nil
}
