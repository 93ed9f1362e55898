package inittool

import (
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/core/setup"
	"github.com/kalda/kalda/internal/format/textfile"
	"github.com/kalda/kalda/internal/security/secretfile"
)

// reportStart says how to start new nodes.
func (c *change) reportStart(nodes []setup.Node) {
	if rack := c.Cluster.CriticalRack(); rack != "" {
		c.sayf("Warning: losing the rack %s stops the quorum. Spread the voters over three racks.", rack)
	}
	if len(c.Cluster.Nodes) == 1 {
		c.sayf("Warning: a single node keeps one copy of the data.")
	}
	for _, n := range nodes {
		c.reportCommands(n)
	}
	if !nodes[0].IsLoopback() {
		c.sayf("Run these commands as the user who runs the node. That user must own the copied files and %s.",
			c.Cluster.DataDir)
	}
}

func (c *change) reportCommands(n setup.Node) {
	folder := c.path(n.Host)
	source, _ := filepath.Abs(folder)
	switch target := n.Expand(c.Cluster.ConfigDir); {
	case n.IsLoopback() && (target == "" || target == source):
		c.sayf("Start node %d:", n.ID)
	case target != "":
		c.sayf("Copy the content of %s into %s on its machine, and start node %d:", folder, target, n.ID)
		folder = target
	default:
		c.sayf("Copy the folder %s to its machine, and start node %d in it:", folder, n.ID)
		folder = "."
	}
	file := shellWord(folder + "/" + c.configName())
	if c.Cluster.ZooKeeper {
		settings, _ := c.settings(c.configFile(n)) // issueNodeKeys fails for a file that cannot be read.
		data := strings.TrimSpace(settings["dataDir"])
		c.sayf("  mkdir -p %s && cp %s %[1]s", shellWord(data), shellWord(folder+"/myid"))
		c.sayf("  kalda zookeeper %s", file)
	} else {
		c.sayf("  kalda storage format -c %s", file)
		c.sayf("  kalda server %s", file)
	}
}

// shellWord quotes a path if a shell would split or expand it.
func shellWord(path string) string {
	if !strings.ContainsAny(path, " \t\n\"'`$&|;<>()[]{}*?!#") {
		return path
	}
	return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
}

// signingCommand returns a later command for this folder, with the authority's key if this one was given it.
func (c *change) signingCommand(action string) string {
	command := "kalda init " + shellWord(c.root) + " " + action
	if c.options.Has("ca-key") {
		command += " --ca-key " + shellWord(c.options.ValueOr("ca-key", ""))
	}
	return command
}

// reportUse says how to use a new cluster.
func (c *change) reportUse() {
	address, admin := c.Cluster.ClientAddresses()[0], shellWord(c.path(adminFile))
	c.sayf("Then check it:")
	if c.Cluster.ZooKeeper {
		c.sayf("  kalda zkCli -server %s -client-configuration %s ls /", shellWord(address), admin)
	} else {
		c.sayf("  kalda doctor --bootstrap-server %s --command-config %s", shellWord(address), admin)
	}
	c.sayf("The web console is at https://%s. Log in as %s does.", c.Cluster.HTTPAddresses()[0], admin)
	c.reportExpiry()
	c.sayf("Keep %s private, and back it up. Give each machine only its own folder.", c.root)
}

func (c *change) reportExpiry() {
	c.sayf("The certificates expire on %s. Before then, run: %s",
		c.expiry.Format(time.DateOnly), c.signingCommand("--renew"))
}

func (c *change) reportCopyStores() {
	c.sayf("Copy %s to each machine, and keep the files' owner there. The nodes load them without a restart.",
		c.path("HOST/tls"))
}

// reportStaleClients says what to correct in the clients that still list a node that has gone.
func (c *change) reportStaleClients(gone setup.Node) {
	addresses := strings.Join(c.Cluster.ClientAddresses(), ",")
	if c.Cluster.ZooKeeper {
		c.sayf("Clients still list %s. Give them %s.", gone.Host, addresses)
		return
	}
	c.sayf("Saved profiles and the files of kalda users still list %s. Set bootstrap.servers=%s in them.",
		gone.Host, addresses)
	admin, _ := c.settings(adminFile) // The operator may have taken it away.
	if urls := admin["schema.registry.url"]; urls != "" {
		c.sayf("In those that name the schema registry, also set schema.registry.url=%s.", urls)
	}
	saved := c.env.SavedProfiles()
	names, _ := saved.Names()
	for _, name := range names {
		file, _ := saved.File(name)
		text, _ := secretfile.Read(file)
		profile, _ := textfile.Properties(text)
		switch login := profile["sasl.jaas.config"]; {
		case !slices.Contains(textfile.SplitList(profile["bootstrap.servers"]), c.Cluster.ClientAddress(gone)):
		case login != "" && login == admin["sasl.jaas.config"]:
			c.sayf("For your profile %s, run: kalda profile save %[1]s %s --force", name, shellWord(c.path(adminFile)))
		default: // Saving the administrator's file would change its login.
			c.sayf("For your profile %s, edit %s.", name, file)
		}
	}
}
