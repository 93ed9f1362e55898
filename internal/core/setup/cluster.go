// Package setup decides the layout and the settings of a secured Kafka cluster or ZooKeeper ensemble. It
// makes no keys and writes no files; `kalda init` does that with the results.
//
// A cluster has two certificate authorities. The peers' authority signs only the certificates that the nodes
// present to each other, and the listeners between nodes trust nothing else. The clients' authority signs the
// certificates that clients see. So that one may be a company's authority, and nothing else that it signs can
// act as a node.
package setup

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

const (
	// MaxNodes bounds a cluster. It is ZooKeeper's highest server id.
	MaxNodes = 254
	// HostPlaceholder stands for a node's host in paths and overrides.
	HostPlaceholder = "{host}"
)

// Cluster holds the choices from which all settings follow.
type Cluster struct {
	ID        string `json:"id"`
	ZooKeeper bool   `json:"zookeeper"`
	Nodes     []Node `json:"nodes"`
	DataDir   string `json:"dataDir"`
	// ConfigDir is where a node's folder is on its machine. If it is empty, the stores have relative paths.
	ConfigDir      string `json:"configDir"`
	BindHost       bool   `json:"bindHost"` // Listen on the host's address only, as loopback hosts do.
	PortOffset     int    `json:"portOffset"`
	SchemaRegistry bool   `json:"schemaRegistry"`
	// OpenConsole lets users see and do in the console what their ACLs allow. A cluster that was made without
	// it stays so, also on the nodes that are added later.
	OpenConsole bool `json:"openConsole,omitempty"`
	// HighestRemoved keeps a new node from getting the id, and so the dynamic settings, of a removed one.
	HighestRemoved int `json:"highestRemoved,omitempty"`
}

// Node is a Kafka node or a ZooKeeper server.
type Node struct {
	ID    int    `json:"id"`
	Host  string `json:"host"`
	Rack  string `json:"rack,omitempty"`
	Voter bool   `json:"voter"`
}

// Found gives a new cluster its nodes, and chooses one, three or five of them as voters.
func (c *Cluster) Found(nodes []Node) error {
	if len(nodes) == 2 {
		return errors.New("two nodes cannot keep a majority when one fails: name three, or one for a trial")
	}
	if _, err := c.Add(nodes); err != nil {
		return err
	}
	voters := min(len(nodes), 5)
	if voters%2 == 0 {
		voters--
	}
	votersInRack := map[string]int{}
	for range voters {
		var best *Node
		for i := range c.Nodes {
			n := &c.Nodes[i]
			if !n.Voter && (best == nil || votersInRack[n.Rack] < votersInRack[best.Rack]) {
				best = n
			}
		}
		best.Voter = true
		votersInRack[best.Rack]++
	}
	return nil
}

// Add appends nodes, and returns them with their ids.
func (c *Cluster) Add(nodes []Node) ([]Node, error) {
	if len(c.Nodes) == 1 {
		return nil, errors.New("a single node keeps one copy of everything, and would do so with more nodes: " +
			"make a cluster of three, and move the data there")
	}
	before, highest := len(c.Nodes), c.HighestRemoved
	for _, n := range c.Nodes {
		highest = max(highest, n.ID)
	}
	for i, n := range nodes {
		n.ID = highest + 1 + i
		c.Nodes = append(c.Nodes, n)
	}
	return c.Nodes[before:], c.Validate()
}

// Replace moves a node's id and role to the host of next, which may be the same host.
func (c *Cluster) Replace(host string, next Node) (Node, error) {
	i := slices.IndexFunc(c.Nodes, func(n Node) bool { return n.Host == host })
	switch {
	case i < 0:
		return Node{}, c.noSuchHost(host)
	case len(c.Nodes) == 1:
		return Node{}, errors.New("a single node has nobody to get its data from: restore a backup instead")
	}
	n := &c.Nodes[i]
	n.Host, n.Rack = next.Host, cmp.Or(next.Rack, n.Rack)
	return *n, c.Validate()
}

// Remove takes a node out of the cluster, and returns it.
func (c *Cluster) Remove(host string) (Node, error) {
	i := slices.IndexFunc(c.Nodes, func(n Node) bool { return n.Host == host })
	switch {
	case i < 0:
		return Node{}, c.noSuchHost(host)
	case len(c.Nodes) <= 3:
		return Node{}, errors.New("a cluster needs three nodes to survive the loss of one: add a node first")
	case c.Nodes[i].Voter && len(c.Voters()) <= 2:
		return Node{}, errors.New("only one voter would be left: add another first, with --add and --voter")
	}
	n := c.Nodes[i]
	c.Nodes = slices.Delete(c.Nodes, i, i+1)
	c.HighestRemoved = max(c.HighestRemoved, n.ID)
	return n, nil
}

func (c *Cluster) noSuchHost(host string) error {
	var hosts []string
	for _, n := range c.Nodes {
		hosts = append(hosts, n.Host)
	}
	return fmt.Errorf("the cluster has no node %s, only %s", host, strings.Join(hosts, ", "))
}

// Validate returns an error if the nodes could not run together.
func (c *Cluster) Validate() error {
	const maxOffset = 65535 - zooKeeperHTTPPort
	switch {
	case len(c.Nodes) == 0 || len(c.Nodes) > MaxNodes:
		return fmt.Errorf("a cluster has 1 to %d nodes, not %d", MaxNodes, len(c.Nodes))
	case c.PortOffset < 0 || c.PortOffset > maxOffset:
		return fmt.Errorf("the port offset must be from 0 to %d", maxOffset)
	case c.DataDir == "" || strings.ContainsAny(c.Nodes[0].Expand(c.DataDir), ",{}"):
		return fmt.Errorf("the data folder %q must be one path, with no placeholder but {host}", c.DataDir)
	case c.ZooKeeper && c.SchemaRegistry:
		return errors.New("a ZooKeeper ensemble has no schema registry")
	}
	first, seen := c.Nodes[0], map[string]bool{}
	for _, n := range c.Nodes {
		if _, err := parseHost(n.Host); err != nil {
			return err
		}
		address := n.Host
		if address == "localhost" {
			address = "127.0.0.1"
		}
		switch {
		case seen[address]:
			return fmt.Errorf("%s is in the cluster twice", n.Host)
		case n.IsLoopback() != first.IsLoopback():
			return fmt.Errorf("only one of %s and %s is a loopback address, which other machines cannot reach",
				first.Host, n.Host)
		case (n.Rack == "") != (first.Rack == ""):
			return fmt.Errorf("only one of %s and %s has a rack: write HOST@RACK for all nodes or for none",
				first.Host, n.Host)
		}
		seen[address] = true
	}
	if first.IsLoopback() && len(c.Nodes) > 1 && !strings.Contains(c.DataDir, HostPlaceholder) {
		return fmt.Errorf("the nodes would share the data folder %s: put {host} into its path", c.DataDir)
	}
	return nil
}

// Voters returns the nodes that vote.
func (c *Cluster) Voters() []Node {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(n Node) bool { return !n.Voter })
}

// CriticalRack returns a rack whose loss leaves no majority of the voters, or "".
func (c *Cluster) CriticalRack() string {
	voters, inRack := c.Voters(), map[string]int{}
	for _, n := range voters {
		inRack[n.Rack]++
		if 2*inRack[n.Rack] >= len(voters) {
			return n.Rack
		}
	}
	return ""
}

// PeerName is the common name of every node's peer certificate. It is the same on all nodes, so that a new
// node needs no change to the others' super.users.
func (c *Cluster) PeerName() string { return "node-" + c.ID }

// AdminName is the common name of ZooKeeper's super user. A company's authority may well have signed another
// "admin", so the name includes the cluster's id.
func (c *Cluster) AdminName() string { return "admin-" + c.ID }
