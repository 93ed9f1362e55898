package storage

import (
	"strings"
	"testing"
)

func TestScramErrorOmitsPassword(t *testing.T) {
	for _, text := range []string{"name=a,password=x,hunter2", "name=a,password:hunter2"} {
		if _, err := scramParts(text); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want an error without the password", text, err)
		}
	}
}
