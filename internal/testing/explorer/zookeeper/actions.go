package zookeeper

import "github.com/kalda/kalda/internal/testing/explorer/search"

type action struct {
	keys    string // the arguments that it takes
	perform func(*run, search.Step)
}

// actions is the language of schedules. README.md describes each action.
var actions = map[string]action{
	"wait":   {"for", func(r *run, s search.Step) { r.wait(s.Duration("for")) }},
	"await":  {"for", (*run).awaitElection},
	"settle": {"", func(r *run, _ search.Step) { r.settle() }},

	"kill":     {"node restart", (*run).kill},
	"stop":     {"node restart", (*run).stop},
	"poweroff": {"node seed restart", (*run).powerOff},
	"start":    {"node", func(r *run, s search.Step) { r.launch(r.selectServers(s.List("node"))) }},
	"trigger":  {"node on skip crash seed restart", (*run).armTrigger},
	"slowdisk": {"node by", (*run).slowDisk},
	"wipe":     {"node", (*run).wipe},

	"cut":    {"node from way", (*run).cut},
	"delay":  {"node from way by", (*run).delay},
	"refuse": {"node from", (*run).refuse},
	"reset":  {"node from", (*run).reset},
	"heal":   {"", func(r *run, _ search.Step) { r.heal() }},

	"send":     {"client ops times repeat every", onClient((*client).startSending)},
	"move":     {"client node old", onClient((*client).move)},
	"stall":    {"client for", onClient((*client).stall)},
	"throttle": {"client rate", onClient((*client).throttle)},

	"lock": {"client kind hold repeat timeout", onRecipeClient((*recipeClient).lock)},
	"put":  {"client repeat timeout", onRecipeClient((*recipeClient).put)},
	"take": {"client end hold repeat timeout", onRecipeClient((*recipeClient).take)},
}

func language() search.Language {
	l := search.Language{
		Cluster:   "voters observers tick timeout sync snapcount history batch outstanding xids threads",
		Actions:   map[string]string{},
		Numbers:   "voters observers snapcount history batch outstanding threads seed skip times repeat rate",
		Durations: "tick timeout sync for restart by every hold",
	}
	for name, a := range actions {
		l.Actions[name] = a.keys
	}
	return l
}
