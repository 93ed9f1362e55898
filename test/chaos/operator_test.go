//go:build processes

package chaos

import (
	"regexp"
	"slices"
)

var waitsForOperator = regexp.MustCompile(`partition waits for an operator.* partition=((\S+)-(\d+)) `)

// recoverAsOperator waits until the cluster is in sync. If a leader asks for an operator meanwhile, it runs
// the election that docs/how-to/recover.md prescribes. It returns the partitions that needed one.
func (c *chaos) recoverAsOperator() (elected []string, err error) {
	err = c.Await(func() error {
		for _, n := range c.Nodes {
			for _, match := range waitsForOperator.FindAllStringSubmatch(n.Log(), -1) {
				name, topic, index := match[1], match[2], match[3]
				if slices.Contains(elected, name) {
					continue
				}
				if err := c.Env.Run("", nil, c.Env.Kalda, "leader-election", "--bootstrap-server", n.Address(),
					"--election-type", "unclean", "--topic", topic, "--partition", index); err != nil {
					return err
				}
				elected = append(elected, name)
			}
		}
		return c.InSync()
	})
	return elected, err
}
