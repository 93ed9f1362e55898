package zab

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

// outcome is what a client learned about its request.
type outcome int

const (
	read outcome = iota
	written
	rejected // the expected version did not match
	unknown  // the connection was lost
)

// operation is one request on the register. Every write has a unique value.
type operation struct {
	outcome     outcome
	value       string
	expected    int32 // of a write: the version that it requires, or -1
	version     int32 // read or written
	call, reply int64
}

// registerModel accepts writes in the order of their versions. Its state is the current version.
var registerModel = porcupine.Model{
	Init: func() any { return int32(0) },
	Step: func(state, input, _ any) (bool, any) {
		version, op := state.(int32), input.(operation)
		matches := op.expected == -1 || op.expected == version
		if op.outcome == rejected {
			return !matches, version
		}
		return matches && op.version == version+1, op.version
	},
}

// checkHistory verifies that the writes are linearizable and that reads saw only committed values. Reads may
// be stale in ZooKeeper. committed maps the values that took effect to their versions, which settles the
// writes with an unknown outcome.
func checkHistory(history []operation, committed map[string]int32) error {
	var writes []porcupine.Operation
	for _, op := range history {
		version := committed[op.value]
		if op.outcome == unknown {
			if version == 0 {
				continue
			}
			op.version, op.reply = version, math.MaxInt64
		}
		if op.version != version {
			return fmt.Errorf("%+v: that value was committed as version %d (0: never)", op, version)
		}
		if op.outcome != read {
			writes = append(writes, porcupine.Operation{Input: op, Call: op.call, Return: op.reply})
		}
	}
	if result := porcupine.CheckOperationsTimeout(registerModel, writes, time.Minute); result != porcupine.Ok {
		return fmt.Errorf("linearizability of %d writes: %s", len(writes), result)
	}
	return nil
}

func TestCheckHistory(t *testing.T) {
	for name, c := range map[string]struct {
		second operation
		valid  bool
	}{
		"a later write":                  {operation{written, "b", 1, 2, 5, 6}, true},
		"a stale read":                   {operation{read, "", 0, 0, 5, 6}, true},
		"an unanswered write lands late": {operation{unknown, "b", -1, 0, 1, 2}, true},
		"an unanswered write is dropped": {operation{unknown, "x", -1, 0, 1, 2}, true},
		"a justified rejection":          {operation{rejected, "x", 0, 0, 5, 6}, true},
		"an acknowledged write is lost":  {operation{written, "x", -1, 2, 5, 6}, false},
		"writes against real time":       {operation{written, "b", -1, 2, 1, 2}, false},
		"a dirty read":                   {operation{read, "x", 0, 2, 5, 6}, false},
		"a version check is ignored":     {operation{written, "b", 0, 2, 5, 6}, false},
		"a rejection on stale state":     {operation{rejected, "x", 1, 0, 5, 6}, false},
		"a rejected write lands":         {operation{rejected, "b", 0, 0, 5, 6}, false},
	} {
		err := checkHistory([]operation{{written, "a", -1, 1, 3, 4}, c.second}, map[string]int32{"a": 1, "b": 2})
		if (err == nil) != c.valid {
			t.Errorf("%s: %v", name, err)
		}
	}
}
