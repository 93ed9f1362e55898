package apply

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/kalda/kalda/internal/tool/java"
)

func TestARunWithoutAControllerEndsSoonAndSaysWhy(t *testing.T) {
	timedOut := java.ErrorFor(kerr.RequestTimedOut.Code, nil)
	for _, c := range []struct {
		name       string
		rounds     [][]error // the results of each request; a further one gets no response
		wantErr    error
		wantRounds int
	}{
		{"no response", nil, errNoController, 1},
		{"timeouts", [][]error{{timedOut, timedOut}, {timedOut, timedOut}}, errNoController, 2},
		{"one timeout", [][]error{{timedOut, timedOut}, {nil, nil}}, nil, 2},
		{"slow progress", [][]error{{timedOut, timedOut}, {nil, timedOut}, {timedOut}, {nil}}, nil, 4},
	} {
		rounds := 0
		send := func([]string) ([]error, error) {
			rounds++
			if rounds > len(c.rounds) {
				return nil, context.DeadlineExceeded
			}
			return c.rounds[rounds-1], nil
		}
		failures, err := operation[string]{send: send}.run([]string{"a", "b"})
		if !errors.Is(err, c.wantErr) || len(failures) > 0 || rounds != c.wantRounds {
			t.Errorf("%s: run() = %v, %v after %d requests; want no failures and %v after %d",
				c.name, failures, err, rounds, c.wantErr, c.wantRounds)
		}
	}
}
