package ensemble

// For tests that need packages above this one.
var (
	ServeTLS  = serveTLS
	RequestAs = requestAs
)
