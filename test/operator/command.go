package operator

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/kalda/kalda/test/manual"
)

// The commands that more than one suite runs.
var (
	InitCluster    = Printed("init", "Make the cluster", "kalda init")
	FormatNode     = Printed("init", "Make the cluster", "storage format")
	StartNode      = Printed("init", "Make the cluster", "kalda server")
	Doctor         = Printed("init", "Make the cluster", "kalda doctor")
	RemoveNode     = Printed("init", "Remove a node", "--remove")
	CanStop        = Printed("kafka-cluster", "Restart the nodes", "can-stop")
	AwaitReadiness = Printed("kafka-cluster", "Restart the nodes", "health/ready")
	ListVoters     = Printed("kafka-cluster", "Change the voters", "describe --replication")
	AddUser        = Printed("secure", "Add users", "--stdin")
	PlanDrain      = Printed("balance", "Remove brokers", "--dry-run")
	Drain          = Printed("balance", "Remove brokers", "--no-unregister")
	Unregister     = Printed("balance", "Remove brokers", `decommission "`)
)

var allCommands []Command

// Command refers to a line of a how-to page. Like a reader, a test may set shell variables, put its own names
// in place of the example's, and add ids, or options that the page offers. It cannot change anything else.
type Command struct {
	page, section, pattern string

	variables []string
	names     [][2]string // the example's, and ours
	options   []string
	ids       []int
}

// Printed returns the one line of a section's shell blocks that matches a pattern.
func Printed(page, section, pattern string) Command {
	c := Command{page: page, section: section, pattern: pattern}
	allCommands = append(allCommands, c)
	return c
}

// All returns every command that Printed has made, so that a quick test can look for them in the manual.
func All() []Command { return allCommands }

// Set sets a shell variable.
func (c Command) Set(variable string, value any) Command {
	c.variables = append(slices.Clip(c.variables), fmt.Sprint(variable, "=", value))
	return c
}

// Naming puts our name in place of the example's.
func (c Command) Naming(example, ours string) Command {
	c.names = append(slices.Clip(c.names), [2]string{example, ours})
	return c
}

// With adds options, each with at most one value.
func (c Command) With(options ...string) Command {
	c.options = slices.Concat(c.options, options)
	return c
}

// And adds the ids of further nodes, for a command that takes several.
func (c Command) And(ids ...int) Command {
	c.ids = slices.Concat(c.ids, ids)
	return c
}

var (
	plainName   = regexp.MustCompile(`^[\w/][\w/,.:@-]*$`)
	plainOption = regexp.MustCompile(`^(--[a-z-]+)( [\w'.*=]+)?$`)
)

// Text reads the command from its page.
func (c Command) Text() (string, error) {
	page, err := os.ReadFile("../../docs/how-to/" + c.page + ".md")
	if err != nil {
		return "", err
	}
	_, section, _ := strings.Cut(string(page), "# "+c.section+"\n")
	section, _, _ = strings.Cut(section, "\n##")
	pattern := regexp.MustCompile(c.pattern)
	found := slices.DeleteFunc(manual.Commands(section), func(line string) bool { return !pattern.MatchString(line) })
	if len(found) != 1 {
		return "", fmt.Errorf("%s.md, %q: %d commands match %q, want one", c.page, c.section, len(found), c.pattern)
	}
	text := found[0]
	for _, name := range c.names {
		example, ours := name[0], name[1]
		if !strings.Contains(text, example) || !plainName.MatchString(example) || !plainName.MatchString(ours) {
			return "", fmt.Errorf("%s.md: cannot put the name %q for %q in: %s", c.page, ours, example, text)
		}
		text = strings.ReplaceAll(text, example, ours)
	}
	for _, id := range c.ids {
		text += fmt.Sprint(" ", id)
	}
	for _, option := range c.options {
		parts := plainOption.FindStringSubmatch(option)
		if parts == nil || !regexp.MustCompile("`"+parts[1]+"[` ]").Match(page) {
			return "", fmt.Errorf("%s.md does not offer the option %s", c.page, option)
		}
		text += " " + option
	}
	return text, nil
}
