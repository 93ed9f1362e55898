package schemas

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"
	"time"

	"github.com/kalda/kalda/internal/format/printable"
	"github.com/kalda/kalda/internal/registry/client"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/opt"
)

// concurrentSubjects is how many subjects list asks about at a time.
const concurrentSubjects = 8

// row is a subject in the list.
type row struct {
	subject string
	latest  client.Schema // without its text
	level   string
	err     error
}

func (c *command) list(ctx context.Context, words []string) error {
	if len(words) > 1 {
		return opt.Errorf("list takes at most one PREFIX")
	}
	c.NoteListing()
	prefix := strings.TrimSuffix(strings.Join(words, ""), "*")
	subjects, err := c.registry.Subjects(ctx)
	if err != nil {
		return err
	}
	subjects = slices.DeleteFunc(subjects, func(s string) bool { return !strings.HasPrefix(s, prefix) })
	slices.Sort(subjects)
	var rows []row
	for batch := range slices.Chunk(subjects, concurrentSubjects) {
		for _, r := range c.describeSubjects(ctx, batch) {
			switch {
			case client.IsAbsent(r.err): // It was deleted just now.
			case r.err != nil:
				return fmt.Errorf("subject %s: %w", printable.Name(r.subject), r.err)
			default:
				rows = append(rows, r)
			}
		}
	}
	return c.printRows(rows)
}

// Subjects returns the subjects of the registry that a command line selects, for the completion. It prints
// nothing, and any failure gives none.
func Subjects(env *cli.Env, o *opt.Options, timeout time.Duration) []string {
	quiet := *env
	quiet.Err = io.Discard
	c := &command{Env: &quiet, Options: o}
	if c.connect(false) != nil {
		return nil
	}
	defer c.registry.Close()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	subjects, _ := c.registry.Subjects(ctx)
	return subjects
}

func (c *command) describeSubjects(ctx context.Context, subjects []string) []row {
	rows := make([]row, len(subjects))
	var wg sync.WaitGroup
	for i, subject := range subjects {
		wg.Go(func() {
			r := row{subject: subject}
			r.latest, r.err = c.registry.Version(ctx, subject, client.Latest)
			r.latest.Text = ""
			if r.err == nil {
				r.level, r.err = c.levelOf(ctx, subject)
			}
			rows[i] = r
		})
	}
	wg.Wait()
	return rows
}

func (c *command) printRows(rows []row) error {
	if c.WantsJSON() {
		for _, r := range rows {
			c.AddJSON(cli.Object{
				"subject": r.subject, "version": r.latest.Version, "id": r.latest.ID, "type": r.latest.Type,
				"compatibility": nullIfZero(r.level),
			})
		}
		return nil
	}
	table := tabwriter.NewWriter(c.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "SUBJECT\tVERSION\tID\tTYPE\tCOMPATIBILITY")
	for _, r := range rows {
		fmt.Fprintf(table, "%s\t%d\t%d\t%s\t%s\n", printable.Name(r.subject), r.latest.Version, r.latest.ID,
			printable.Name(string(r.latest.Type)), levelText(r.level))
	}
	return table.Flush()
}
