package backup

import (
	"context"
	"slices"

	"github.com/kalda/kalda/internal/format/backupfile"
	"github.com/kalda/kalda/internal/kafka/backup"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/opt"
)

// The first line has the form in which `kalda help` and the completion find sub-commands.
const aboutBackup = `usage: kalda backup --bootstrap-server ADDRESS --to URL, or {list,verify,prune} ...

Copies a running cluster: records with their offsets, topics' settings, ACLs,
groups' positions and _schemas. It reads only what the last backup lacks.
  list     shows the backups, or the topics of one
  verify   reads backups and checks that they can be restored
  prune    removes old backups`

const notInBackups = "A backup holds no SCRAM passwords, delegation tokens, quotas, settings of brokers or groups, or share groups."

// Backup runs `kalda backup`.
func Backup(env *cli.Env, args []string) int {
	flags := slices.Concat([]opt.Flag{opt.Value("to", "url", urlHelp)}, clusterFlags(), []opt.Flag{
		opt.Value("start-over", "regex", "Copy the stopped partitions of these topics anew. Earlier backups keep the old records."),
		{Name: "full", Help: "Read everything, so that the new backup depends on no earlier one."},
	})
	if len(args) > 0 {
		switch args[0] {
		case "list":
			return runCommand(env, args[1:], aboutList, listFlags(), (*commandRun).list)
		case "verify":
			return runCommand(env, args[1:], aboutVerify, verifyFlags(), (*commandRun).verify)
		case "prune":
			return runCommand(env, args[1:], aboutPrune, pruneFlags(), (*commandRun).prune)
		}
	}
	return runCommand(env, args, aboutBackup, flags, (*commandRun).backup)
}

func (c *commandRun) backup(ctx context.Context) error {
	c.reject(c.Require("bootstrap-server"))
	options := backup.Options{
		Topics: c.topicFilter("topics"), StartOver: c.topicFilter("start-over"), Full: c.Has("full"),
		Rate: c.rate(), Timeout: c.timeout(),
	}
	repo, err := c.openRepository("to", true)
	if err != nil {
		return err
	}
	client, err := c.connect()
	if err != nil {
		return err
	}
	defer client.Close()
	m, err := repo.Backup(ctx, client, options)
	if err != nil {
		return err
	}
	n := count(m.Topics...)
	c.printf("Backup %s holds %s, %s, %s and %s. Read %s of new records.", m.ID,
		cli.CountOf(len(m.Topics), "topic"), cli.CountOf(n.partitions, "partition"),
		cli.CountOf(n.groups, "group"), cli.CountOf(len(m.ACLs), "ACL"), cli.FormatBytes(m.NewBytes))
	c.printf(notInBackups)
	return nil
}

// counts sum up some topics of a backup.
type counts struct {
	partitions, stopped, groups int
	offsets                     int64
}

func count(topics ...backupfile.Topic) (n counts) {
	groups := map[string]bool{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			n.partitions++
			n.offsets += p.End - p.Start
			if p.Stop != nil {
				n.stopped++
			}
			for name := range p.Groups {
				groups[name] = true
			}
		}
	}
	n.groups = len(groups)
	return n
}

func (n counts) state() string {
	if n.stopped > 0 {
		return cli.CountOf(n.stopped, "partition") + " stopped"
	}
	return "complete"
}
