package kubernetes

import (
	"encoding/json"
	"testing"
)

func TestCheckRolledOut(t *testing.T) {
	for status, want := range map[string]bool{
		`"observedGeneration": 2, "replicas": 3, "updatedReplicas": 3, "readyReplicas": 3`: true,
		`"observedGeneration": 1, "replicas": 3, "updatedReplicas": 3, "readyReplicas": 3`: false,
		`"observedGeneration": 2, "replicas": 3, "updatedReplicas": 2, "readyReplicas": 3`: false,
		`"observedGeneration": 2, "replicas": 3, "updatedReplicas": 3, "readyReplicas": 2`: false,
		`"observedGeneration": 2, "replicas": 4, "updatedReplicas": 3, "readyReplicas": 3`: false,
	} {
		var set object
		text := `{"metadata": {"generation": 2}, "spec": {"replicas": 3}, "status": {` + status + `}}`
		if err := json.Unmarshal([]byte(text), &set); err != nil {
			t.Fatal(err)
		}
		if err := set.checkRolledOut(); (err == nil) != want {
			t.Errorf("with %s, checkRolledOut() = %v; want success: %v", status, err, want)
		}
	}
}
