package zkcli

// command describes one command of the shell.
type command struct {
	name, args string // args is the syntax of the arguments; with name it forms the usage line
	optionHelp string // the descriptions of the options, if Apache's usage has them
	spec       optionSpec
	minArgs    int // the minimum number of positional arguments, counting the name
	run        func(*shell, *parsedArgs) error
	// runLocal is set instead of run for a command that needs no connection. If the shell is not connected, "Not
	// connected" is still printed after the command, as in Apache's shell.
	runLocal func(*shell, []string) error
}

func (c *command) usageLine() string { return c.name + " " + c.args }

func (c *command) usage() string { return c.usageLine() + c.optionHelp }

func findCommand(name string) *command {
	all := commands()
	for i := range all {
		if all[i].name == name {
			return &all[i]
		}
	}
	return nil
}

const (
	addWatchArgs     = "[-m mode] path # optional mode is one of [PERSISTENT, PERSISTENT_RECURSIVE] - default is PERSISTENT_RECURSIVE"
	reconfigArgs     = "[-s] [-v version] [[-file path] | [-members serverID=host:port1:port2;port3[,...]*]] | [-add serverId=host:port1:port2;port3[,...]]* [-remove serverId[,...]*]"
	quotaOptionsHelp = "[-n num soft quota, -b bytes soft quota, -N num hard quota, -B bytes hard quota]"

	getOptionHelp = "\n -b   Output data in base64 format\n -s   Print znode stats additionally\n" +
		" -w   Watch for changes on the znode\n -x   Output data in hexdump format\n"
	setOptionHelp = "\n -b         Supply data in base64 format\n -s         Print znode stats additionally\n" +
		" -v <arg>   Set with an expected version\n"
)

var quotaOptions = []string{"n", "b", "N", "B"}

// commands returns all commands, in the order of the usage text.
func commands() []command {
	f := func(names ...string) optionSpec { return optionSpec{flags: names} }
	return []command{
		{
			name: "addWatch", args: addWatchArgs, spec: optionSpec{values: []string{"m"}}, minArgs: 2,
			run: doAddWatch,
		},
		{name: "addauth", args: "scheme auth", minArgs: 2, run: doAddAuth},
		{name: "close", run: doClose},
		{name: "config", args: "[-c] [-w] [-s]", spec: f("c", "w", "s"), run: doConfig},
		{name: "connect", args: "host:port", runLocal: doConnect},
		{
			name: "create", args: "[-s] [-e] [-c] [-t ttl] path [data] [acl]",
			spec: optionSpec{flags: []string{"s", "e", "c"}, values: []string{"t"}}, minArgs: 2, run: doCreate,
		},
		{
			name: "delete", args: "[-v version] path", spec: optionSpec{values: []string{"v"}}, minArgs: 2,
			run: doDelete,
		},
		{
			name: "deleteall", args: "path [-b batch size]", spec: optionSpec{values: []string{"b"}}, minArgs: 2,
			run: doDeleteAll,
		},
		{
			name: "delquota", args: "[-n|-b|-N|-B] path",
			spec: optionSpec{flags: quotaOptions, exclusive: quotaOptions}, minArgs: 2, run: doDelQuota,
		},
		{
			name: "get", args: "[-s] [-w] [-b] [-x] path", optionHelp: getOptionHelp, spec: f("s", "w", "b", "x"),
			minArgs: 2, run: doGet,
		},
		{name: "getAcl", args: "[-s] path", spec: f("s"), minArgs: 2, run: doGetACL},
		{name: "getAllChildrenNumber", args: "path", minArgs: 2, run: doGetAllChildrenNumber},
		{name: "getEphemerals", args: "path", run: doGetEphemerals},
		{name: "history", runLocal: doHistory},
		{name: "listquota", args: "path", minArgs: 2, run: doListQuota},
		{name: "ls", args: "[-s] [-w] [-R] path", spec: f("s", "w", "R"), minArgs: 2, run: doList},
		{name: "printwatches", args: "on|off", runLocal: doPrintWatches},
		{name: "quit", runLocal: doQuit},
		{
			name: "reconfig", args: reconfigArgs,
			spec: optionSpec{
				flags: []string{"s"}, values: []string{"v", "file", "members", "add", "remove"},
				repeatable: []string{"add", "remove"},
			},
			run: doReconfig,
		},
		{name: "redo", args: "cmdno", runLocal: doRedo},
		{
			name: "removewatches", args: "path [-c|-d|-a] [-l]", spec: f("c", "d", "a", "l"), minArgs: 2,
			run: doRemoveWatches,
		},
		{
			name: "set", args: "path data [-s] [-v version] [-b]", optionHelp: setOptionHelp,
			spec: optionSpec{flags: []string{"s", "b"}, values: []string{"v"}}, minArgs: 3, run: doSet,
		},
		{
			name: "setAcl", args: "[-s] [-v version] [-R] path acl",
			spec: optionSpec{flags: []string{"s", "R"}, values: []string{"v"}}, minArgs: 3, run: doSetACL,
		},
		{
			name: "setquota", args: "-n|-b|-N|-B val path",
			spec:    optionSpec{values: quotaOptions, exclusive: quotaOptions, missingGroupText: quotaOptionsHelp},
			minArgs: 2, run: doSetQuota,
		},
		{name: "stat", args: "[-w] path", spec: f("w"), minArgs: 2, run: doStat},
		{name: "sync", args: "path", minArgs: 2, run: doSync},
		{name: "version", run: doVersion},
		{name: "whoami", run: doWhoAmI},
	}
}
