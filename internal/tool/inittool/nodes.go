package inittool

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/config/zoocfg"
	"github.com/kalda/kalda/internal/core/setup"
	"github.com/kalda/kalda/internal/kafka/storage"
	"github.com/kalda/kalda/internal/tool/storagetool"
)

func (c *change) configName() string {
	if c.Cluster.ZooKeeper {
		return "zoo.cfg"
	}
	return "server.properties"
}

func (c *change) configFile(n setup.Node) string { return n.Host + "/" + c.configName() }

// putNode plans a new node's folder, except for its trust stores.
func (c *change) putNode(n setup.Node, settings setup.File) error {
	reserved := []string{stateFile, trustFile, adminFile, prometheusFile, authorityDir, clientsDir, dataDir}
	if slices.Contains(reserved, n.Host) {
		return fmt.Errorf("%s has another purpose: name that host with its domain", c.path(n.Host))
	}
	if c.exists(c.configFile(n)) {
		return fmt.Errorf("%s exists already: move it away first", c.path(n.Host))
	}
	values, overrides := settings.Values(), c.options.AllValues("override")
	if c.Cluster.OpenConsole && setup.WaivesLogin(overrides) { // The console was opened only for logins.
		delete(values, "kalda.console.contents")
		delete(values, "kalda.console.actions")
	}
	for _, override := range overrides {
		key, value, ok := strings.Cut(override, "=")
		key = strings.TrimSpace(key)
		if !ok || key == "" {
			return errors.New("--override takes key=value")
		}
		if key == "node.id" || key == "process.roles" || key == "controller.quorum.voters" {
			return fmt.Errorf("--override cannot set %s, because the list of nodes decides it", key)
		}
		values[key] = n.Expand(value)
	}
	text := settings.WithValues(values).String()
	c.put(c.configFile(n), text)
	if err := c.checkFile(c.path(c.configFile(n)), text); err != nil {
		return err
	}
	if c.Cluster.ZooKeeper {
		c.put(n.Host+"/myid", fmt.Sprintln(n.ID))
	} else {
		c.put(n.Host+"/"+storage.ClusterIDFile, c.Cluster.ID+"\n")
		for _, address := range c.Cluster.UnservedAddresses(n, values) {
			c.sayf("Warning: the cluster's files name %s, but no listener has that port. Move ports with --port-offset.",
				address)
		}
	}
	return c.putNodeKeys(n)
}

// checkFile skips a file that refers to config providers, since they resolve only on the node's machine.
func (c *change) checkFile(path, text string) (err error) {
	var warnings []string
	if c.Cluster.ZooKeeper {
		warnings, err = zoocfg.CheckValues(path, text)
	} else if !strings.Contains(text, "${") {
		_, warnings, err = config.Parse(path, text, nil)
	}
	for _, w := range warnings {
		c.sayf("Warning: %s", w)
	}
	return err
}

// putNodeLike plans a node with the operator's edits to the file of a model: the first one that has its file.
func (c *change) putNodeLike(n setup.Node, models []setup.Node) error {
	i := slices.IndexFunc(models, func(m setup.Node) bool { return c.exists(c.configFile(m)) })
	if i < 0 {
		return fmt.Errorf("a new node takes its settings from an existing one: copy %s from a machine into that host's folder in %s",
			c.configName(), c.root)
	}
	model := models[i]
	name := c.configFile(model)
	edited, err := c.settings(name)
	if err != nil {
		return err
	}
	settings, review := c.Cluster.SettingsLike(n, model, edited)
	for _, override := range c.options.AllValues("override") {
		key, _, _ := strings.Cut(override, "=")
		review = slices.DeleteFunc(review, func(k string) bool { return k == strings.TrimSpace(key) })
	}
	c.sayf("%s has the settings of %s. Repeat any change that you made only on the machines.",
		n.Host, c.path(name))
	omitted := c.Cluster.Settings(n).Values()
	for key := range settings.Values() {
		delete(omitted, key)
	}
	if len(omitted) > 0 {
		c.sayf("Warning: that file lacks %s. Check that you meant to remove them.",
			strings.Join(slices.Sorted(maps.Keys(omitted)), ", "))
	}
	if len(review) > 0 {
		c.sayf("Warning: you changed %s for %s. Set the right values in %s before you start it.",
			strings.Join(review, ", "), model.Host, c.path(c.configFile(n)))
	}
	if slices.Contains(review, "advertised.listeners") {
		c.sayf("If you add a host there, put it into the certificates with: %s", c.signingCommand("--renew"))
	}
	return c.putNode(n, settings)
}

func (c *change) add() error {
	nodes, err := setup.ParseNodes(c.options.ValueOr("add", ""))
	if err != nil {
		return err
	}
	if c.Cluster.ZooKeeper && c.options.Has("voter") && len(nodes) > 1 {
		return errors.New("add one voter at a time, so that the old and the new majority overlap")
	}
	for i := range nodes {
		nodes[i].Voter = c.options.Has("voter")
	}
	before, targets := slices.Clone(c.Cluster.Nodes), c.targets()
	if nodes, err = c.Cluster.Add(nodes); err != nil {
		return err
	}
	if err := c.loadAuthorities(); err != nil {
		return err
	}
	for _, n := range nodes {
		if err := c.putNodeLike(n, before); err != nil {
			return err
		}
	}
	c.reportStart(nodes)
	return c.updateMembers(nodes[0], c.Cluster.Membership(), targets)
}

func (c *change) replace() error {
	from, to, moves := strings.Cut(c.options.ValueOr("replace", ""), "=")
	if !moves {
		to = from
	}
	old, err := setup.ParseNode(from)
	if err != nil {
		return err
	}
	n, err := setup.ParseNode(to)
	if err != nil {
		return err
	}
	if n.Host == old.Host && n.Rack != "" {
		return errors.New("only a new host can have a new rack")
	}
	before, targets := slices.Clone(c.Cluster.Nodes), c.targets()
	if n, err = c.Cluster.Replace(old.Host, n); err != nil {
		return err
	}
	if err := c.loadAuthorities(); err != nil {
		return err
	}
	c.obsolete = append(c.obsolete, old.Host+"/"+storagetool.FoundingFile)
	old = before[slices.Index(c.Cluster.Nodes, n)]
	if n.Host == old.Host && c.exists(c.configFile(n)) {
		err = c.putNodeKeys(n)
	} else {
		err = c.putNodeLike(n, append([]setup.Node{old}, before...))
	}
	if err != nil {
		return err
	}
	if n.Host == old.Host {
		c.reportStart([]setup.Node{n})
		if c.exists(n.Host+"/"+n.Stores().ClientsTrust) && c.exists(n.Host+"/"+n.Stores().PeersTrust) {
			return nil
		}
		return c.putTrust()
	}
	c.sayf("Never start %s again: %s has its id.", old.Host, n.Host)
	c.reportStart([]setup.Node{n})
	if err := c.updateMembers(n, c.Cluster.Membership(), targets); err != nil {
		return err
	}
	c.reportStaleClients(old)
	return nil
}

func (c *change) remove() error {
	n, err := setup.ParseNode(c.options.ValueOr("remove", ""))
	if err != nil {
		return err
	}
	first, targets := c.Cluster.Nodes[0], c.targets()
	if n, err = c.Cluster.Remove(n.Host); err != nil {
		return err
	}
	c.obsolete = append(c.obsolete, n.Host+"/"+storagetool.FoundingFile)
	if c.Cluster.ZooKeeper && n.Voter {
		c.sayf("Keep %s running until the others have restarted: they still count on its vote.", n.Host)
		c.sayf("If it is the leader, restart it first.")
	}
	c.sayf("Once it has stopped, delete %s and its copies: its certificates stay valid until they expire.",
		c.path(n.Host))
	if n == first {
		c.sayf("New nodes now take their settings from %s.", c.path(c.configFile(c.Cluster.Nodes[0])))
	}
	if len(c.Cluster.Voters()) == 2 {
		c.sayf("Warning: the quorum needs both remaining voters. Add a third with --add and --voter.")
	}
	members := c.Cluster.Membership()
	if c.Cluster.ZooKeeper {
		members = append(members, setup.Setting{Key: n.ServerLineKey()})
	}
	if err := c.updateMembers(n, members, targets); err != nil {
		return err
	}
	c.reportStaleClients(n)
	return nil
}

// updateMembers updates the files that list nodes, after a node has come, moved or gone.
func (c *change) updateMembers(changed setup.Node, members []setup.Setting, previousTargets string) error {
	for _, n := range c.Cluster.Nodes {
		if err := c.update(c.configFile(n), members); err != nil {
			return err
		}
	}
	switch {
	case c.Cluster.ZooKeeper:
		c.sayf("Copy each other server's zoo.cfg too, and restart them one at a time, the leader last.")
	case changed.Voter:
		c.sayf("Copy each other node's server.properties too, which lists the voters. They need no restart.")
	}
	c.updateTargets(previousTargets)
	return c.putTrust()
}
