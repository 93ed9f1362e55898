package operator

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

func timestamp() string { return time.Now().Format("15:04:05.000") }

// Summarize returns an error that names the first faults and counts the rest, or nil if there are none.
func Summarize(faults []string) error {
	const shown = 10
	if len(faults) == 0 {
		return nil
	}
	slices.Sort(faults)
	if len(faults) > shown {
		faults = append(faults[:shown], fmt.Sprintf("and %d more", len(faults)-shown))
	}
	return errors.New(strings.Join(faults, "\n"))
}

// Complaints collects the first errors of goroutines.
type Complaints struct {
	mu     sync.Mutex
	errors []error
}

// Add keeps an error with the time, unless it is nil.
func (c *Complaints) Add(who string, err error) {
	const kept = 20
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil && len(c.errors) < kept {
		c.errors = append(c.errors, fmt.Errorf("%s %s: %w", timestamp(), who, err))
	}
}

// Take returns the errors since the last call.
func (c *Complaints) Take() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	err := errors.Join(c.errors...)
	c.errors = nil
	return err
}
