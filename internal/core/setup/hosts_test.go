package setup

import (
	"fmt"
	"testing"
)

func TestAliases(t *testing.T) {
	for listeners, want := range map[string]string{
		"": "[] []",
		"CLIENT://a:1,INTERNAL://:2,X://${env:HOST}:3":           "[] []",
		"CLIENT://A.test:1, X://a.test:2,Y://[::1]:3":            "[a.test ::1] []",
		"CLIENT://a:1,internal://10.0.0.1:2,CONTROLLER://back:3": "[] [10.0.0.1 back]",
	} {
		got := fmt.Sprint(Node{Host: "a"}.Aliases(map[string]string{"advertised.listeners": listeners}))
		if got != want {
			t.Errorf("%s: got %s, want %s", listeners, got, want)
		}
	}
}
