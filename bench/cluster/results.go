//go:build linux

package main

import (
	"time"

	"github.com/kalda/kalda/bench/compare"
)

// figure is one number of a measurement. Its name includes the unit.
type figure struct {
	name  string
	value float64
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }

// tables returns two tables for ZooKeeper mode. Two more compare KRaft mode with the side titled base, and
// with the binary of -earlier.
func tables(base string) []compare.Table {
	zooKeeperMode := func(side, title string) compare.Table {
		return compare.Table{
			Ours:    compare.Column{Side: kaldaZK, Title: "Kalda in ZooKeeper mode"},
			Base:    compare.Column{Side: side, Title: title},
			Include: func(has func(string) bool) bool { return has(kaldaZK) && has(kalda) == (side == kalda) },
		}
	}
	return []compare.Table{
		zooKeeperMode(kalda, "Kalda in KRaft mode"),
		zooKeeperMode(apacheZK, base+" in ZooKeeper mode"),
		{
			Ours:    compare.Column{Side: kalda, Title: "Kalda"},
			Base:    compare.Column{Side: apache, Title: base},
			Include: func(has func(string) bool) bool { return !has(kaldaZK) && !has(apacheZK) },
		},
		{
			Ours:    compare.Column{Side: kalda, Title: "Kalda"},
			Base:    compare.Column{Side: earlier, Title: "earlier Kalda"},
			Include: func(has func(string) bool) bool { return has(earlier) },
			// The control measures the side titled base.
			WithoutControl: true,
		},
	}
}
