package schemas

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/format/printable"
	"github.com/kalda/kalda/internal/registry/client"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/opt"
)

// shown is a schema, with the versions and the level of its subject if it was found through one.
type shown struct {
	client.Schema
	versions []int32
	level    string
}

func (c *command) show(ctx context.Context, words []string) error {
	if c.Has("raw") && c.Has("json") {
		return opt.Errorf("give --raw or --json, not both")
	}
	c.NoteListing()
	var s shown
	var err error
	switch {
	case len(words) == 1 && words[0] != "" && !c.Has("id"):
		s, err = c.findVersion(ctx, words[0])
	case len(words) == 0 && c.Has("id") && !c.Has("subject-version"):
		s, err = c.findID(ctx)
	default:
		err = opt.Errorf("expected show SUBJECT [--subject-version NUMBER], or show --id NUMBER")
	}
	switch {
	case err != nil:
		return err
	case c.WantsJSON():
		c.AddJSON(cli.Object{
			"subject": nullIfZero(s.Subject), "version": nullIfZero(s.Version), "versions": s.versions, "id": s.ID,
			"type": s.Type, "compatibility": nullIfZero(s.level), "references": s.References, "schema": s.Text,
		})
	case c.Has("raw") && cli.IsTerminal(c.Out):
		c.printText(s.Text)
	case c.Has("raw"):
		fmt.Fprintln(c.Out, strings.TrimSuffix(s.Text, "\n"))
	default:
		c.printShown(s)
	}
	return nil
}

func (c *command) findVersion(ctx context.Context, subject string) (s shown, err error) {
	version, err := parseVersion(c.ValueOr("subject-version", "latest"))
	if err != nil {
		return s, opt.Errorf("--subject-version: %v", err)
	}
	s.Schema, err = c.registry.Version(ctx, subject, version)
	if err == nil {
		s.versions, err = c.registry.Versions(ctx, subject)
		if client.IsAbsent(err) { // All its versions are soft-deleted.
			err = nil
		}
	}
	if err == nil {
		s.level, err = c.levelOf(ctx, subject)
	}
	if err != nil {
		return s, fmt.Errorf("subject %s: %w", printable.Name(subject), err)
	}
	s.Subject = subject
	return s, nil
}

func (c *command) findID(ctx context.Context) (s shown, err error) {
	id, err := strconv.ParseInt(c.ValueOr("id", ""), 10, 32)
	if err != nil || id < 0 {
		return s, opt.Errorf("--id must be a number, not %q", c.ValueOr("id", ""))
	}
	s.Schema, err = c.registry.ByID(ctx, int32(id), "")
	s.Subject, s.Version = "", 0 // An id may belong to many subjects, of which some servers name one.
	return s, err
}

func parseVersion(text string) (int32, error) {
	if text == "latest" {
		return client.Latest, nil
	}
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n < 1 {
		return 0, fmt.Errorf("a version is a number from 1, or latest, not %q", text)
	}
	return int32(n), nil
}

func (c *command) printShown(s shown) {
	field := func(name string, value any) { fmt.Fprintf(c.Out, "%-15s%v\n", name+":", value) }
	if s.Subject != "" {
		note := ""
		if !slices.Contains(s.versions, s.Version) {
			note = " (deleted)"
		}
		field("Subject", printable.Name(s.Subject))
		field("Version", fmt.Sprint(s.Version, note))
		field("All versions", cli.Join(s.versions, ", "))
		field("Compatibility", levelText(s.level))
	}
	field("ID", s.ID)
	field("Type", printable.Name(string(s.Type)))
	for _, r := range s.References {
		field("Reference", printable.Name(fmt.Sprintf("%s=%s@%d", r.Name, r.Subject, r.Version)))
	}
	fmt.Fprintln(c.Out)
	var indented bytes.Buffer
	if json.Indent(&indented, []byte(s.Text), "", "  ") == nil {
		s.Text = indented.String()
	}
	c.printText(s.Text)
}

// printText keeps a schema's lines, but none of its control characters.
func (c *command) printText(text string) {
	for line := range strings.Lines(strings.ReplaceAll(text, "\t", "  ")) {
		fmt.Fprintln(c.Out, printable.Line(strings.TrimRight(line, "\r\n")))
	}
}
