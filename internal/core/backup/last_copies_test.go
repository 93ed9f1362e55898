package backup

import (
	"fmt"
	"testing"
	"time"

	"github.com/kalda/kalda/internal/format/backupfile"
)

func wholeManifest() *backupfile.Manifest {
	return &backupfile.Manifest{ACLs: make([]backupfile.ACL, 1), Topics: []backupfile.Topic{
		{Name: "a", SettingsKnown: true, Partitions: []backupfile.Partition{{End: 5}, {Log: 1, End: 5}}},
		{Name: "b", SettingsKnown: true, Partitions: []backupfile.Partition{{Log: 2, End: 5}}},
		{Name: "unused", Partitions: []backupfile.Partition{{Log: 3}}},
	}}
}

func TestLastCopies(t *testing.T) {
	type manifest = backupfile.Manifest
	const nothing, topicA, lastWhole = "{false []}", "{false [a]}", "{true [a]}"
	stored := Coverage{0: {{0, 5}}, 1: {{0, 5}}, 2: {{0, 5}}}
	for name, c := range map[string]struct {
		change           func(later *manifest)
		worth, forgotten string // of the backup before
	}{
		"expired":      {func(m *manifest) { m.Topics[0].Partitions[0].Start = 5 }, nothing, nothing},
		"never used":   {func(m *manifest) { m.Topics = m.Topics[:2] }, nothing, nothing},
		"ACLs deleted": {func(m *manifest) { m.ACLs = nil }, nothing, nothing},
		"deleted":      {func(m *manifest) { m.Topics = m.Topics[1:] }, topicA, nothing},
		"recreated":    {func(m *manifest) { m.Topics[0].ID = "new" }, topicA, nothing},
		"rewound":      {func(m *manifest) { m.Topics[0].Partitions[1].Generation++ }, topicA, nothing},
		"no settings":  {func(m *manifest) { m.Topics[0].SettingsKnown = false }, topicA, nothing},
		"ACLs hidden":  {func(m *manifest) { m.Omissions = []string{backupfile.OmittedACLs} }, "{false [a b]}", "{false [b]}"},
		"stopped":      {func(m *manifest) { m.Topics[0].Partitions[1].Stop = &backupfile.Stop{} }, lastWhole, lastWhole},
		"lost pack":    {func(m *manifest) { m.Topics[0].Partitions[1].End = 6 }, lastWhole, lastWhole},
		"no groups":    {func(m *manifest) { m.Topics[0].AddFault(backupfile.CauseGroups, "") }, lastWhole, "{true []}"},
	} {
		for forget, want := range map[string]string{"": c.worth, "a": c.forgotten} {
			earlier, later := wholeManifest(), wholeManifest()
			c.change(later)
			copies := NewLastCopies(func(topic string) bool { return topic == forget }, time.Time{})
			copies.Add(later, stored)
			worth := copies.Worth(earlier, stored)
			if got := fmt.Sprintf("{%v %v}", worth.LastWhole, worth.Topics); got != want {
				t.Errorf("%s, forgetting %q: got %s, want %s", name, forget, got, want)
			}
			copies.Add(earlier, stored)
			if copies.Worth(earlier, stored).Any() {
				t.Errorf("%s: a second copy is kept", name)
			}
		}
	}
}

func TestLastCopies_OfADeletedTopic(t *testing.T) {
	for settings, stays := range map[[2]string]bool{
		{"delete", "999"}: false, {"delete", "1000"}: true, {"delete", "-1"}: true, {"delete", "1s"}: true,
		{"compact,delete", "1"}: true, {"", "1"}: true,
	} {
		earlier, later := wholeManifest(), wholeManifest()
		earlier.Topics[0].Inherited = map[string]string{"cleanup.policy": settings[0], "retention.ms": settings[1]}
		later.Topics = later.Topics[1:]
		copies := NewLastCopies(nil, earlier.Time.Add(time.Second))
		if copies.Worth(later, nil).Trim(later) != later {
			t.Fatal("the last whole backup is trimmed")
		}
		copies.Add(later, nil)
		worth := copies.Worth(earlier, nil)
		kept := worth.Trim(earlier)
		if (kept.Topic("a") != nil) != stays || kept.Topic("b") != nil || worth.Trim(kept) != kept {
			t.Errorf("%v: kept %+v", settings, kept.Topics)
		}
	}
}

func TestNeeds(t *testing.T) {
	now := time.Unix(1e9, 0)
	needs := NewNeeds([]backupfile.Lease{
		{Backup: "running", Base: "base", Time: now}, {Backup: "dead", Time: now.Add(-LeaseLife)},
	}, now)
	if !needs.Running("running") || !needs.Manifest("base") || needs.Manifest("dead") {
		t.Error("the leases are misjudged")
	}
	old, young := wholeManifest(), wholeManifest()
	old.Increments = []backupfile.Increment{{Backup: "old"}}
	young.Increments = []backupfile.Increment{{Backup: "young"}}
	young.Topics[0].Partitions[0] = backupfile.Partition{Start: 10, End: 15}
	needs.KeepAlone(old)
	needs.Keep(young)
	if !needs.Increment("old") || !needs.Increment("young") || needs.Increment("dead") {
		t.Error("the increments are misjudged")
	}
	for r, want := range map[Range]bool{{4, 6}: true, {5, 10}: false, {9, 11}: true} {
		if needs.Chunk(backupfile.Chunk{From: r.From, To: r.To}) != want {
			t.Errorf("%v: want %v", r, want)
		}
	}
}
