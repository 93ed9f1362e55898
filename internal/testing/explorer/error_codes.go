package explorer

const wrongErrorCode Kind = "error code that Apache does not send there"

// reportErrorCode takes a finding of package errorcodes, which sees every reply of every node.
func (h *history) reportErrorCode(err error) { h.report(wrongErrorCode, "%v", err) }
