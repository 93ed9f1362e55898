package jsonschema

import (
	"fmt"
	"time"

	"github.com/kalda/kalda/internal/registry/schema"
)

// The limits on one validation or one comparison. The engine for patterns cannot count steps, so it gets
// time.
const (
	maxSteps     = 5_000_000
	maxDepth     = 1000
	maxMatchTime = 2 * time.Second
)

// budget bounds a validation or a comparison. It ends one by a panic, the only way out of the library's
// recursion.
type budget struct {
	steps, allowed int
	matchTime      time.Duration
}

type limitExceeded string

// run calls work and allows it a number of steps.
func (b *budget) run(steps int, work func()) (err error) {
	*b = budget{allowed: steps}
	defer func() {
		switch cause := recover().(type) {
		case nil:
		case limitExceeded:
			err = fmt.Errorf("%w: %s", schema.ErrLimit, cause)
		default:
			panic(cause)
		}
	}()
	work()
	return nil
}

func (b *budget) spend(steps int) {
	b.steps += steps
	if b.steps > b.allowed {
		panic(limitExceeded(fmt.Sprintf("more than %d steps", b.allowed)))
	}
}

func (b *budget) match(p *pattern, text string) bool {
	start := time.Now()
	found, err := p.find(text)
	b.matchTime += time.Since(start)
	if err != nil || b.matchTime > maxMatchTime {
		panic(limitExceeded(fmt.Sprintf("matching took more than %v, at the pattern %.100q", maxMatchTime, p)))
	}
	return found
}
