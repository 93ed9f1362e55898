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

// After several failed fetches, franz-go reports OFFSET_OUT_OF_RANGE although it also applies the policy.
func TestReader_OffsetOutOfRangeFailsOnlyWithoutAResetPolicy(t *testing.T) {
	for policy, wantError := range map[string]bool{"none": true, "earliest": false, "latest": false} {
		r := &Reader{env: quietEnv(), settings: &settings{values: Props{"auto.offset.reset": policy}}}
		if err := r.handleFetchError("t", 0, kerr.OffsetOutOfRange); (err != nil) != wantError {
			t.Errorf("handleFetchError() with the policy %s = %v; want an error: %t", policy, err, wantError)
		}
	}
}
