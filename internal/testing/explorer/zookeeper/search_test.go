//go:build long || slowsyncs

package zookeeper

import "testing"

func TestSchedules(t *testing.T) { explorer.RunSchedules(t, "testdata/schedules/*.txt") }

func TestExplore(t *testing.T) { explorer.Explore(t) }
