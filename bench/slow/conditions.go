package slow

import (
	"fmt"
	"regexp"
	"time"
)

// FarHost is this machine, a round trip away. A server that listens on 0.0.0.0 is reachable there, and without
// a delay on 127.0.0.1. The address is reserved for documentation, and exists only in the private namespace.
const FarHost = "192.0.2.2"

// Conditions are the delays of one measurement.
type Conditions struct {
	RoundTrip time.Duration // to FarHost
	Sync      time.Duration // added to each sync
}

var prefixes = regexp.MustCompile(`^(?:rtt(\d{1,4})-)?(?:fsync(\d{1,5})-)?`)

// CutPrefix reads the conditions from the start of a row's name, such as "rtt20-fsync5-writes". The numbers
// are milliseconds, and either prefix may be missing.
func CutPrefix(name string) (c Conditions, rest string, found bool) {
	match := prefixes.FindStringSubmatch(name)
	c.RoundTrip, _ = time.ParseDuration("0" + match[1] + "ms") // The pattern admits only digits.
	c.Sync, _ = time.ParseDuration("0" + match[2] + "ms")
	return c, name[len(match[0]):], match[0] != ""
}

// Capacity is what the link carries at one round trip, in MB/s.
type Capacity struct {
	Window   float64 // the kernel's largest send buffer in each round trip
	One, All float64 // measured on one connection, and on manyConnections together
}

const manyConnections = 8

// String describes the capacity in a sentence.
func (c Capacity) String() string {
	return fmt.Sprintf("TCP's window allows %.0f MB/s a connection; with kernel-sized buffers, the bare link carried %.0f MB/s on one, "+
		"and %.0f on %d", c.Window, c.One, c.All, manyConnections)
}
