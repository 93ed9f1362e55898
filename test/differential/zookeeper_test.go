//go:build processes

package differential

import (
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kalda/kalda/test/differential/zkdiff"
	"github.com/kalda/kalda/test/launch"
	"github.com/kalda/kalda/test/suite"
)

// TestZooKeeperRandomRequests sends the same requests to a new server of each kind, and compares every byte.
func TestZooKeeperRandomRequests(t *testing.T) {
	e := suite.New(t)
	const steps = 3000
	for round := range suite.Rounds(5, 1) {
		seed := uint64(*suite.SeedFlag) + uint64(round)
		var servers []*launch.ZooKeeper
		for _, kind := range []string{"apache", "kalda"} {
			z, err := e.SingleZooKeeper(fmt.Sprint(kind, "-", seed), kind, "enforceQuota=true", suite.ZooKeeperSuperUser,
				"znode.container.checkIntervalMs=100000000") // No node may change without a request.
			suite.Must(t, err, z.Start())
			servers = append(servers, z)
		}
		e.Check(fmt.Sprintf("%d steps from seed %d", steps, seed), func() error {
			return zkdiff.Run(servers[0].Address(), servers[1].Address(), seed, steps)
		})
		suite.Must(t, launch.Each(servers, (*launch.ZooKeeper).Kill))
	}
}

// TestFourLetterWords compares the answers of the two kinds, except for their numbers.
func TestFourLetterWords(t *testing.T) {
	e := suite.New(t)
	answers := map[string]map[string]string{}
	words := strings.Fields("ruok isro srvr stat cons conf dump wchs wchc wchp dirs hash gtmk mntr crst srst")
	for _, kind := range []string{"kalda", "apache"} {
		z, err := e.SingleZooKeeper(kind, kind)
		suite.Must(t, err, z.Start())
		answers[kind] = map[string]string{}
		for _, word := range words {
			time.Sleep(20 * time.Millisecond) // The previous connection must not appear in the answer.
			text, err := z.Word(word)
			suite.Must(t, err)
			answers[kind][word] = maskAnswer(text, z.Dir)
		}
		suite.Must(t, z.Stop(syscall.SIGTERM))
	}
	for _, word := range words {
		e.Check("both answer "+word+" alike", func() error {
			if a, k := answers["apache"][word], answers["kalda"][word]; a != k {
				return fmt.Errorf("Apache's:\n%s\nKalda's:\n%s", a, k)
			}
			return nil
		})
	}
}

// maskAnswer replaces the numbers, the release and the folder in an answer.
func maskAnswer(text, dir string) string {
	text = strings.ReplaceAll(text, dir, "DIR")
	var b strings.Builder
	for line := range strings.Lines(text) {
		if i := strings.Index(line, "3.9.5-"); i >= 0 {
			line = line[:i] + "RELEASE\n"
		}
		if i := strings.Index(line, " expire at "); i >= 0 {
			line = line[:i] + " expire at DATE\n"
		}
		number := false
		for _, r := range line {
			digit := r >= '0' && r <= '9' || number && (r == 'x' || r == '.' || r >= 'a' && r <= 'f')
			if digit && !number {
				b.WriteByte('#')
			}
			if !digit && !(r == '-' && !number) {
				b.WriteRune(r)
			}
			number = digit
		}
	}
	// Apache also lists the empty expiry buckets of earlier connections, whose number depends on the clock.
	return regexp.MustCompile(`(# expire at DATE\n)+`).ReplaceAllString(b.String(), "$1")
}
