package admin

import (
	"bytes"
	"crypto/pbkdf2"
	"crypto/sha256"
	"testing"
)

func TestScramPasswordKeepsItsCommas(t *testing.T) {
	u, err := newScramUpsertion("user", setting{"SCRAM-SHA-256", "iterations=4096,password=a,b=c"})
	want, _ := pbkdf2.Key(sha256.New, "a,b=c", u.Salt, 4096, sha256.Size)
	if err != nil || !bytes.Equal(u.SaltedPassword, want) {
		t.Errorf("the credential was not derived from the whole password: %v", err)
	}
}
