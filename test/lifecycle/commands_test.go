package lifecycle

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kalda/kalda/test/manual"
)

// The operator's commands. Each is the one line of a section's shell blocks that matches a pattern.
var (
	initCluster    = printed("init", "Make the cluster", "kalda init")
	formatNode     = printed("init", "Make the cluster", "storage format")
	startNode      = printed("init", "Make the cluster", "kalda server")
	doctor         = printed("init", "Make the cluster", "kalda doctor")
	addNode        = printed("init", "Add a node", "--add")
	replaceNode    = printed("init", "Replace a node", "--replace")
	removeNode     = printed("init", "Remove a node", "--remove")
	renew          = printed("init", "Renew the certificates", "--renew")
	renewTrust     = printed("init", "Replace the authorities", "trust$")
	renewSign      = printed("init", "Replace the authorities", "sign$")
	renewRetire    = printed("init", "Replace the authorities", "retire$")
	canStop        = printed("kafka-cluster", "Restart the nodes", "can-stop")
	awaitReadiness = printed("kafka-cluster", "Restart the nodes", "health/ready")
	listVoters     = printed("kafka-cluster", "Change the voters", "describe --replication")

	addUser           = printed("secure", "Add users", "--stdin")
	allowProducer     = printed("secure", "Manage ACLs", "--producer --topic orders- ")
	allowTransactions = printed("secure", "Manage ACLs", "--transactional-id shop-")
	allowConsumer     = printed("secure", "Manage ACLs", "--consumer")
	createTopic       = printed("topics-and-groups", "Create a topic", "--create")
	setRetention      = printed("topics-and-groups", "Change the retention", "--alter")

	balance    = printed("balance", "Fill new brokers", "--execute")
	planDrain  = printed("balance", "Remove brokers", "--dry-run")
	drain      = printed("balance", "Remove brokers", "--no-unregister")
	unregister = printed("balance", "Remove brokers", `decommission "`)

	takeBackup    = printed("mirror", "Back up", "--to")
	verifyBackup  = printed("mirror", "Back up", "verify")
	restoreBackup = printed("mirror", "Restore", "new1")
	keepStandby   = printed("mirror", "Keep a standby", "kalda mirror")
	rehearse      = printed("mirror", "Rehearse", "--dry-run")
	failOver      = printed("mirror", "Fail over", "failover")
	listUncopied  = printed("mirror", "Switch back", "mirror status")
	unlockSchemas = printed("mirror", "Switch back", "cleanup.policy")
	deleteTopics  = printed("mirror", "Switch back", "--delete ")
	mirrorBack    = printed("mirror", "Switch back", "mirror --source")
	promoteBack   = printed("mirror", "Switch back", "mirror promote")
)

// initOptions keep records for 90 days, and enforce that within seconds. Small internal topics save CPU time.
var initOptions = []string{
	"--schema-registry",
	"--override log.retention.hours=2160",
	"--override log.initial.task.delay.ms=1000",
	"--override log.retention.check.interval.ms=2000",
	"--override offsets.topic.num.partitions=4",
	"--override transaction.state.log.num.partitions=4",
}

var allCommands []command

// command refers to a line of a how-to page. Like a reader, the test may set shell variables, put its own names
// in place of the example's, and add options that the page offers. It cannot change anything else.
type command struct {
	page, section, pattern string

	variables []string
	names     [][2]string // the example's, and ours
	options   []string
}

func printed(page, section, pattern string) command {
	c := command{page: page, section: section, pattern: pattern}
	allCommands = append(allCommands, c)
	return c
}

func (c command) set(variable string, value any) command {
	c.variables = append(slices.Clip(c.variables), fmt.Sprint(variable, "=", value))
	return c
}

func (c command) naming(example, ours string) command {
	c.names = append(slices.Clip(c.names), [2]string{example, ours})
	return c
}

// with adds options, each with at most one value.
func (c command) with(options ...string) command {
	c.options = slices.Concat(c.options, options)
	return c
}

var (
	plainName   = regexp.MustCompile(`^[\w/][\w/,.:-]*$`)
	plainOption = regexp.MustCompile(`^(--[a-z-]+)( [\w'.*=]+)?$`)
)

// text reads the command from its page.
func (c command) text() (string, error) {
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
	for _, option := range c.options {
		parts := plainOption.FindStringSubmatch(option)
		if parts == nil || !regexp.MustCompile("`"+parts[1]+"[` ]").Match(page) {
			return "", fmt.Errorf("%s.md does not offer the option %s", c.page, option)
		}
		text += " " + option
	}
	return text, nil
}

func TestEveryCommandIsInTheManual(t *testing.T) {
	withOptions := []command{
		initCluster.with(initOptions...), addNode.with("--voter"), takeBackup.with("--start-over '.*'"),
	}
	for _, c := range slices.Concat(allCommands, withOptions) {
		if _, err := c.text(); err != nil {
			t.Error(err)
		}
	}
}

func TestOtherCommandsAreRefused(t *testing.T) {
	for _, c := range []command{
		{page: "init", section: "Add a node", pattern: "--renew"},
		{page: "init", section: "No such section", pattern: "--add"},
		{page: "init", section: "Replace the authorities", pattern: "kalda"},
		addNode.with("--undocumented"),
		addNode.with("--voter --undocumented"),
		addNode.naming("kafka9", "kafka5"),
		addNode.naming("kafka4", "kafka4 --undocumented"),
		addNode.naming("--add", "add"),
	} {
		if text, err := c.text(); err == nil {
			t.Errorf("accepted: %s", text)
		}
	}
}
