package zklog

import (
	"fmt"
	"slices"
	"strings"
)

// Advice in a refusal must lead to a start, so what depends on the files is offered only if it does.

const restoreAdvice = "put the original files back or, on one member of a healthy ensemble, move the version-2 directories away so that it copies the leader's data"

// trustEmptyAdvice offers a start without a snapshot, unless the oldest logs are evidently gone.
func (in *inspection) trustEmptyAdvice() string {
	logs, err := list(in.store.fs, in.store.logDir, logPrefix)
	if err != nil || len(logs) == 0 || !contiguous(0, logs[0].zxid) {
		return ""
	}
	return "; if the logs go back to the first transaction, snapshot.trust.empty=true in zoo.cfg starts from them alone"
}

// acceptLossAdvice lists every step to a start with the history that has been read so far. badLog is the log
// in which the replay had to stop, or "" if it reached the end.
func (in *inspection) acceptLossAdvice(badLog string) string {
	s := in.store
	logs, logsErr := list(s.fs, s.logDir, logPrefix)
	snapshots, err := list(s.fs, s.snapDir, snapPrefix)
	if logsErr != nil || err != nil || in.Info == nil && in.Txns == 0 {
		return ""
	}
	var steps, away []string
	for _, f := range logs {
		switch {
		case f.path == badLog && f.path == in.newest:
			steps = append(steps, fmt.Sprintf("run `zkTxnLogToolkit.sh --chop --zxid %d %s`, put its output in that log's place", int64(in.Last), f.path))
		case f.path == badLog || f.zxid > in.Last:
			away = append(away, f.path)
		}
	}
	if len(away) == len(logs) && in.manifest.Epochs.Current <= 0 { // See checkLogsExist.
		for _, f := range snapshots {
			if 0 < f.zxid && f.zxid < in.Last {
				away = append(away, f.path)
			}
		}
	}
	for _, r := range in.required {
		if r.zxid > in.Last && !slices.Contains(away, r.witness) {
			away = append(away, r.witness)
		}
	}
	if len(away) > 0 {
		steps = append(steps, "move these files away: "+strings.Join(away, " "))
	}
	return fmt.Sprintf("; to give up everything after %v instead, %s", in.Last, strings.Join(steps, ", and "))
}
