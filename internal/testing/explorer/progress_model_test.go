package explorer

import (
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/testing/clustertest"
)

// modelAfter returns the model of a cluster with the brokers a to d, in which the topic t is on a, b and c,
// led by a. The quorum is q, or with "combined" a, b and c. In ZooKeeper mode, d is the controller.
func modelAfter(t *testing.T, mode, script string) *progressModel {
	m := &progressModel{
		voters: []string{"q"}, brokers: strings.Fields("a b c d"), minISR: 2,
		zooKeeper: mode == "zookeeper", elr: mode == "elr",
	}
	if mode == "combined" {
		m.voters = strings.Fields("a b c")
	}
	m.settled("d", map[string]placement{"t": {strings.Fields("a b c"), "a"}})
	for line := range strings.SplitSeq(script, ";") {
		words := strings.Fields(strings.ReplaceAll(line, "clients", clustertest.ClientHost) + " -")
		m.change(func(f faults) {
			switch words[0] {
			case "kill", "stop":
				f.down[words[1]], m.crashed[words[1]] = true, words[0] == "kill"
			case "wipe":
				f.down[words[1]], m.crashed[words[1]], m.lostData[words[1]] = true, true, true
			case "start":
				delete(f.down, words[1])
			case "full":
				f.noSpace[words[1]] = true
			case "diskerror":
				f.diskFailed[words[1]] = true
			case "cut":
				for _, other := range words[2:] {
					f.blocked[link{words[1], other}], f.blocked[link{other, words[1]}] = true, true
				}
			case "refuse":
				for _, other := range slices.Concat(m.voters, m.brokers) {
					f.refused[link{other, words[1]}] = true
				}
			case "heal":
				clear(f.blocked)
			case "-":
			default:
				t.Fatalf("unknown fault: %s", line)
			}
		})
	}
	return m
}

func TestProgressModel_RequiresWhatApacheCanDo(t *testing.T) {
	const all = "admin read write trim"
	const restart = "kill b; kill c; start a; start b; start c"
	for _, c := range []struct{ why, mode, faults, want string }{
		{"no fault", "noelr", "", all},
		{"a follower takes over", "noelr", "kill a", all},
		{"Apache's broker ends on a full disk", "noelr", "full a", all},
		{"one replica is left", "noelr", "kill a; stop b", "admin read"},
		{"no replica is left", "elr", "kill a; kill b; kill c", "admin"},
		{"no controller", "noelr", "kill q", ""},
		{"a majority of the voters", "combined", "kill a", all},
		{"a minority of the voters", "combined", "kill a; cut b c", ""},
		{"a voter that refuses cannot lead the quorum", "combined", "refuse c", all},
		{"nor vote", "combined", "refuse c; kill a", ""},
		{"a is fenced only if b leads the quorum", "combined", "cut a b", "admin"},
		{"an isolated leader is replaced", "noelr", "cut a b c d q", all},
		{"a leader that keeps its session is not", "noelr", "refuse a", "admin read"},
		{"nor one that only clients miss", "noelr", "cut a clients", "admin"},
		{"DeleteRecords waits for an unfenced follower", "noelr", "cut c a", "admin read write"},
		{"also on a full disk", "noelr", "full c; cut c a", "admin read write"},
		{"the next leader may be the one that refuses", "noelr", "refuse b; kill a", "admin read"},
		{"a may have been alone in the ISR", "noelr", "cut a b c; heal; kill a", "admin"},
		{"a may have shrunk the ISR after the heal", "noelr", "cut a b c d q; heal; kill a", "admin"},
		{"the ELR then has a follower", "elr", "cut a b c; heal; kill a", all},
		{"unless that has crashed", "elr", "cut a b c; kill b; start b; heal; kill a", "admin"},
		{"all replicas are back", "noelr", "kill a; kill b; kill c; start a; start b; start c", all},
		{"the last leader is not", "noelr", "stop a; stop b; stop c; start a; start b", "admin"},
		{"a leader that lost data catches up", "elr", "wipe a; " + restart, all},
		{"but waits for a replica that cannot reach it", "elr", "wipe a; " + restart + "; refuse a", "admin"},
		{"one that was only killed gives up waiting", "elr", "kill a; " + restart + "; refuse a", "admin read"},
		{"it is not elected before an intact one", "elr", "wipe a; start a; refuse a", "admin read"},
		{"no ZooKeeper", "zookeeper", "kill q", ""},
		{"another broker becomes the controller", "zookeeper", "kill d", all},
		{"a controller that refuses stays", "zookeeper", "refuse d", "admin"},
		{"a full disk ends Apache's broker there too", "zookeeper", "full c", all},
		{"a bystander refuses", "zookeeper", "refuse c", "admin read write"},
		{"and may become the controller", "zookeeper", "refuse c; kill d", ""},
		{"the only broker with space takes over", "zookeeper", "kill a; kill b; full d", "admin read"},
		{"but a full controller may stay, and not reach it", "zookeeper", "kill a; kill b; full d; refuse c", ""},
	} {
		m := modelAfter(t, c.mode, c.faults)
		holds := map[string]bool{
			"admin": m.hasController(), "read": m.readable("t"), "write": m.writable("t"), "trim": m.trimmable("t"),
		}
		got := filter(strings.Fields(all), func(what string) bool { return holds[what] })
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s (%s: %s): requires %q, want %q", c.why, c.mode, c.faults, got, c.want)
		}
	}
}

func TestProgressModel_ChoosesMovesThatMustComplete(t *testing.T) {
	for _, c := range []struct {
		mode, faults                        string
		evacuation, replacement, reordering string
		widest                              int
	}{
		{"elr", "", "", "dbc", "cab", 4},
		{"elr", "kill a", "bcd", "adc", "cab", 4},
		{"elr", "kill c; kill d", "ab", "", "bac", 4},
		{"elr", "refuse a", "a", "", "", 4},
		{"elr", "kill a; kill b; kill c", "", "", "", 4},
		{"zookeeper", "kill a", "bcd", "", "cab", 3},
	} {
		m := modelAfter(t, c.mode, c.faults)
		got := c
		got.evacuation, got.replacement = strings.Join(m.evacuation("t"), ""), strings.Join(m.replacement("t"), "")
		got.reordering, got.widest = strings.Join(m.reordering("t"), ""), m.widestTopic()
		if got != c {
			t.Errorf("got %+v, want %+v", got, c)
		}
	}
}

func TestProgressModel_ANewTopicNeedsAUsableLeaderWhereverItIsPlaced(t *testing.T) {
	dead, refusing := modelAfter(t, "elr", "kill a"), modelAfter(t, "elr", "cut a clients")
	if dead.newTopicWritable(1) || !dead.newTopicWritable(2) || refusing.newTopicWritable(4) {
		t.Error("only two replicas beside one dead broker are sure to have a leader")
	}
	if modelAfter(t, "zookeeper", "kill a; kill b; start b").newTopicWritable(2) ||
		!modelAfter(t, "zookeeper", "kill b; start b").newTopicWritable(2) {
		t.Error("a broker that restarts after a crash waits for a replica that is down, and for no other")
	}
	if modelAfter(t, "zookeeper", "cut a b; kill b; start b").newTopicWritable(2) {
		t.Error("it also waits for a replica that it cannot reach")
	}
}

func TestProgressModel_AVoterOnABadDiskMayStillLead(t *testing.T) {
	for _, fault := range []string{"full", "diskerror"} {
		m := modelAfter(t, "combined", fault+" c; cut b c")
		if m.usable("b") || !m.usable("a") || !m.hasController() {
			t.Errorf("%s: only a is sure to reach the leader", fault)
		}
	}
}

func TestProgressModel_AVotersBadDiskDoesNotExcuseDeleteRecords(t *testing.T) {
	m := modelAfter(t, "noelr", "cut c a b r s")
	m.voters = strings.Fields("q r s")
	m.change(func(f faults) { f.unwritable["q"] = true })
	if !m.trimmable("t") {
		t.Error("c reaches no voter that can lead, so it is fenced and not waited for")
	}
}

func TestProgressModel_RequiresNothingOfAnUnknownTopic(t *testing.T) {
	if m := modelAfter(t, "elr", ""); m.readable("x") || m.writable("t", "x") || m.reordering("x") != nil {
		t.Error("the topic x is not in the model")
	}
}
