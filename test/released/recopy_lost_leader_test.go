//go:build long

package released

import (
	"os"
	"path/filepath"
	"testing"
)

// Without the leader's disk, most records are only in the folder that the follower had set aside.
func TestInterruptedRecopySurvivesLeadersDisk(t *testing.T) {
	t.Parallel()
	const firstInOldFolder = 2
	dir, recorded := recopyRelease.unpack(t, "recopy.zip"), recopyRelease.list(t, "recopy.txt")
	check(t, os.RemoveAll(filepath.Join(dir, "kafka/kafka-1")))
	_, client := startRecopyCluster(t, dir)
	throttleFollower(t, client, 1<<30)
	for _, broker := range []int{recopyFollower, 1} {
		awaitContents(t, recorded[firstInOldFolder:], nil, func() ([]string, error) {
			facts, err := describeOffsets(t.Context(), client, broker)
			return without(facts, recorded[:firstInOldFolder]), err
		})
	}
}
