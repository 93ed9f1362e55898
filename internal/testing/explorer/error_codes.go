package explorer

import "regexp"

const wrongErrorCode Kind = "error code that Apache does not send there"

// reportErrorCode takes a finding of package errorcodes, which sees every reply of every node.
func (h *history) reportErrorCode(err error) { h.report(wrongErrorCode, "%v", err) }

// mirrorCodes are the answers of mirrored topics, which Apache Kafka does not have.
var mirrorCodes = regexp.MustCompile(
	`(Produce|OffsetCommit) v\d+ has POLICY_VIOLATION|Produce v\d+ has OFFSET_OUT_OF_RANGE`)

// reportMirrorErrorCode is reportErrorCode for the destination of a mirror.
func (h *history) reportMirrorErrorCode(err error) {
	if !mirrorCodes.MatchString(err.Error()) {
		h.reportErrorCode(err)
	}
}
