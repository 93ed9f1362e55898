package subjects

import (
	"errors"
	"fmt"
)

// Code is an error code of Confluent's API. Its first three digits are the HTTP status.
type Code int

// The error codes.
const (
	BadRequest            Code = 400
	Incompatible          Code = 409
	Forbidden             Code = 40301
	SubjectNotFound       Code = 40401
	VersionNotFound       Code = 40402
	SchemaNotFound        Code = 40403
	SubjectSoftDeleted    Code = 40404
	SubjectNotSoftDeleted Code = 40405
	VersionSoftDeleted    Code = 40406
	VersionNotSoftDeleted Code = 40407
	ConfigNotFound        Code = 40408
	ModeNotFound          Code = 40409
	InvalidSchema         Code = 42201
	InvalidVersion        Code = 42202
	InvalidLevel          Code = 42203
	InvalidMode           Code = 42204
	NotPermitted          Code = 42205
	StillReferenced       Code = 42206
	IDMismatch            Code = 42207
	InvalidSubject        Code = 42208
	TooLarge              Code = 42209
	StoreError            Code = 50001
	Timeout               Code = 50002
	NoLeader              Code = 50004
)

// Status returns the code's HTTP status.
func (c Code) Status() int {
	if c >= 1000 {
		return int(c / 100)
	}
	return int(c)
}

// Errorf returns an *Error with this code.
func (c Code) Errorf(format string, args ...any) error {
	return &Error{Code: c, Message: fmt.Sprintf(format, args...)}
}

// Error is a refusal, as the client gets it.
type Error struct {
	Code    Code   `json:"error_code"`
	Message string `json:"message"`
}

func (e *Error) Error() string { return e.Message }

func errNoSubject(subject string) error {
	return SubjectNotFound.Errorf("Subject '%s' not found.", subject)
}

func isTimeout(err error) bool {
	refusal, ok := errors.AsType[*Error](err)
	return ok && refusal.Code == Timeout
}
