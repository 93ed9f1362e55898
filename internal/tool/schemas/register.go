package schemas

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/kalda/kalda/internal/format/printable"
	"github.com/kalda/kalda/internal/registry/client"
	"github.com/kalda/kalda/internal/registry/serde"
	"github.com/kalda/kalda/internal/tool/cli"
)

func (c *command) check(ctx context.Context, words []string) error {
	s, err := c.readCandidate(ctx, words)
	if err != nil {
		return err
	}
	subject := words[0]
	reasons, err := c.registry.Check(ctx, subject, s)
	if errors.Is(err, client.ErrNoVersions) { // The registry has not even parsed it.
		err = serde.CheckSyntax(ctx, c.registry,
			client.Schema{Subject: subject, Type: s.Type, Text: s.Text, References: s.References})
	}
	if err != nil {
		return fmt.Errorf("%s: %w", words[1], err)
	}
	level, err := c.levelOf(ctx, subject)
	if err != nil {
		return err
	}
	if c.WantsJSON() {
		c.AddJSON(cli.Object{
			"subject": subject, "is_compatible": len(reasons) == 0, "compatibility": nullIfZero(level),
			"reasons": reasons,
		})
	}
	if len(reasons) > 0 {
		return c.reportIncompatible(subject, level, reasons)
	}
	// A misspelt subject would otherwise pass every check in silence.
	if _, err := c.registry.Versions(ctx, subject); client.IsAbsent(err) {
		fmt.Fprintf(c.Out, "The schema is valid. %s has no version yet, so there is nothing to compare it with.\n",
			printable.Name(subject))
		return nil
	}
	fmt.Fprintf(c.Out, "The schema is compatible with %s at the level %s.\n",
		printable.Name(subject), levelText(level))
	return nil
}

func (c *command) reportIncompatible(subject, level string, reasons []string) error {
	for _, reason := range reasons {
		fmt.Fprintln(c.Err, "-", printable.Line(reason))
	}
	return fmt.Errorf("%w with %s at the level %s", errIncompatible, printable.Name(subject), levelText(level))
}

func (c *command) register(ctx context.Context, words []string) error {
	s, err := c.readCandidate(ctx, words)
	if err != nil {
		return err
	}
	subject := words[0]
	// The look-ups only improve the report. The registration's own answer decides.
	_, lookUpErr := c.registry.LookUp(ctx, subject, s)
	if _, isAnswer := errors.AsType[*client.Error](lookUpErr); lookUpErr != nil && !isAnswer {
		return lookUpErr
	}
	id, err := c.registry.Register(ctx, subject, s)
	if refusal, ok := errors.AsType[*client.Error](err); ok && refusal.Status == http.StatusConflict {
		level, _ := c.levelOf(ctx, subject)
		reasons, _ := c.registry.Check(ctx, subject, s)
		if len(reasons) == 0 {
			reasons = []string{refusal.Message}
		}
		return c.reportIncompatible(subject, level, reasons)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", words[1], err)
	}
	isNew := lookUpErr != nil
	stored, _ := c.registry.LookUp(ctx, subject, s)
	if c.WantsJSON() {
		c.AddJSON(cli.Object{"subject": subject, "version": nullIfZero(stored.Version), "id": id, "is_new": isNew})
		return nil
	}
	place := fmt.Sprintf("id %d", id)
	if stored.Version != 0 {
		place = fmt.Sprintf("version %d, id %d", stored.Version, id)
	}
	if isNew {
		fmt.Fprintf(c.Out, "Registered the schema in %s: %s.\n", printable.Name(subject), place)
	} else {
		fmt.Fprintf(c.Out, "%s already has the schema: %s.\n", printable.Name(subject), place)
	}
	return nil
}
