package zkclient

import (
	"errors"

	"github.com/kalda/kalda/internal/format/jute"
)

// ConnectionLoss is the code of a request that got no reply. Servers never send it.
const ConnectionLoss jute.Code = -4

// Error is a failed request.
type Error struct {
	Code  jute.Code
	Path  string // without the chroot; empty if the request has none
	Index int    // the operation of a multi that was refused, or -1 if the whole request failed
	Cause error  // why no usable reply arrived; nil if the server sent Code

	sent bool
}

func (e *Error) Unwrap() error { return e.Cause }

// IsUnknownOutcome reports whether the request that failed with err may have been applied nevertheless.
func IsUnknownOutcome(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && (e.Code == ConnectionLoss || errors.Is(e.Cause, jute.ErrMalformed))
}

// IsUnanswered reports whether the request that failed with err was sent and got no usable reply. Unlike
// IsUnknownOutcome, it is false for a request that has only waited for a connection.
func IsUnanswered(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.Cause != nil && (e.sent || e.Code == jute.MarshallingError)
}

func (e *Error) Error() string {
	text := "KeeperErrorCode = " + codeText(e.Code)
	if e.Path != "" {
		text += " for " + e.Path
	}
	return text
}

// CodeOf is the code in err, or OK when there is none.
func CodeOf(err error) jute.Code {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return jute.OK
}

// codeText returns the text that a code has in Apache's exceptions.
func codeText(c jute.Code) string {
	if text, ok := codeTexts[c]; ok {
		return text
	}
	return "Unknown error " + c.String()
}

var codeTexts = map[jute.Code]string{
	jute.OK:                           "ok",
	jute.SystemError:                  "SystemError",
	jute.RuntimeInconsistency:         "RuntimeInconsistency",
	jute.DataInconsistency:            "DataInconsistency",
	ConnectionLoss:                    "ConnectionLoss",
	jute.MarshallingError:             "MarshallingError",
	jute.Unimplemented:                "Unimplemented",
	jute.BadArguments:                 "BadArguments",
	jute.NewConfigNoQuorum:            "NewConfigNoQuorum",
	jute.ReconfigInProgress:           "ReconfigInProgress",
	jute.APIError:                     "APIError",
	jute.NoNode:                       "NoNode",
	jute.NoAuth:                       "NoAuth",
	jute.BadVersion:                   "BadVersion",
	jute.NoChildrenForEphemerals:      "NoChildrenForEphemerals",
	jute.NodeExists:                   "NodeExists",
	jute.NotEmpty:                     "Directory not empty",
	jute.SessionExpired:               "Session expired",
	jute.InvalidACL:                   "InvalidACL",
	jute.AuthFailed:                   "AuthFailed",
	jute.SessionMoved:                 "Session moved",
	jute.NotReadOnly:                  "Not a read-only call",
	jute.EphemeralOnLocalSession:      "Ephemeral node creation is not allowed on local session",
	jute.NoWatcher:                    "No such watcher",
	jute.ReconfigDisabled:             "Reconfig is disabled",
	jute.SessionClosedRequireSASLAuth: "Session closed because client failed to authenticate",
	jute.QuotaExceeded:                "Quota has exceeded",
	jute.ThrottledOp:                  "Op throttled due to high load",
}
