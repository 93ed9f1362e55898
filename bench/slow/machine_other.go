//go:build !linux

package slow

import (
	"context"
	"errors"
	"time"
)

var errNotLinux = errors.New("delayed packets and syncs need Linux")

// Machine delays nothing on this system.
type Machine struct{}

// New fails on this system.
func New(bool) (*Machine, error) { return nil, errNotLinux }

// Apply does nothing on this system.
func (*Machine) Apply(Conditions) (restore func()) { return func() {} }

// Capacity fails on this system.
func (*Machine) Capacity(context.Context, time.Duration) (Capacity, error) {
	return Capacity{}, errNotLinux
}
