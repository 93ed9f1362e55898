package explorer

import (
	"errors"
	"strings"

	"github.com/kalda/kalda/internal/format/kerr"
)

const wrongErrorCode Kind = "error code that Apache does not send there"

// reportErrorCode takes a finding of package errorcodes, which sees every reply of every node.
func (h *history) reportErrorCode(err error) { h.report(wrongErrorCode, "%v", err) }

// reportMirrorErrorCode is reportErrorCode for the destination of a mirror. It permits the refusals of
// mirrored topics, which Apache Kafka does not have.
func (h *history) reportMirrorErrorCode(err error) {
	isFor := func(api string) bool { return strings.Contains(err.Error(), ": "+api+" v") }
	refused := errors.Is(err, kerr.PolicyViolation) && (isFor("Produce") || isFor("OffsetCommit"))
	endMoved := errors.Is(err, kerr.OffsetOutOfRange) && isFor("Produce")
	if !refused && !endMoved {
		h.reportErrorCode(err)
	}
}
