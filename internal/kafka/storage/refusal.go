package storage

import "fmt"

// Refusal is an error that an operator can act on. Its message is a full sentence, and has the wording of
// Apache Kafka's tools where they have the same error, because scripts match on it.
type Refusal struct {
	message string
	cause   error
}

// Error implements error.
func (r *Refusal) Error() string { return r.message }

// Unwrap returns the error that caused the refusal, or nil.
func (r *Refusal) Unwrap() error { return r.cause }

func refuse(format string, args ...any) error {
	r := &Refusal{message: fmt.Sprintf(format, args...)}
	for _, a := range args {
		if err, ok := a.(error); ok {
			r.cause = err
		}
	}
	return r
}
