package partition

import "testing"

func TestAnEndedEpochStaysEnded(t *testing.T) {
	var roles Roles
	roles.set(&Role{Partition: ledBy(1, 3), Leading: true})
	for _, step := range []struct {
		epoch int32
		want  bool
	}{{2, false}, {4, true}, {1, true}} {
		roles.endEpochsBefore(step.epoch)
		if got := roles.LeadershipEnded(); got != step.want {
			t.Errorf("LeadershipEnded() = %t after endEpochsBefore(%d), want %t", got, step.epoch, step.want)
		}
	}
	roles.set(&Role{Partition: ledBy(1, 5), Leading: true})
	if roles.LeadershipEnded() {
		t.Error("LeadershipEnded() = true for a later leadership, want false")
	}
}
