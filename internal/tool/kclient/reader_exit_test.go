package kclient

import (
	"errors"
	"io"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kalda/kalda/internal/tool/cli"
)

func TestReader_DamageFailsTheToolInAnyMode(t *testing.T) {
	for cause, want := range map[error]int{
		errors.New("wrong checksum"): 1, kerr.TopicAuthorizationFailed: 0,
	} {
		code := (&cli.Env{Err: io.Discard}).Run(func(env *cli.Env, _ []string) int {
			r := &Reader{env: env, settings: new(settings)}
			if r.handleFetchError("t", 0, cause) == nil {
				t.Errorf("%v is not reported", cause)
			}
			return 0
		}, nil)
		if code != want {
			t.Errorf("%v: exit code %d, want %d", cause, code, want)
		}
	}
}
