package serde

import (
	"context"
	"fmt"
	"strings"

	"github.com/kalda/kalda/internal/registry/client"
	"github.com/kalda/kalda/internal/registry/parse"
	"github.com/kalda/kalda/internal/registry/schema"
)

const (
	maxReferences = 1000     // direct and indirect
	maxSourceSize = 16 << 20 // bytes of a schema and its references
)

// resolve fetches a schema's references and parses it. size is the length of all the texts.
func resolve(
	ctx context.Context, r Registry, s client.Schema, maxDecodedSize int,
) (_ schema.Schema, size int, _ error) {
	c := importCollector{registry: r, seen: map[string]bool{}, size: len(s.Text)}
	if err := c.collect(ctx, s); err != nil {
		return nil, 0, err
	}
	source := schema.Source{Text: s.Text, Imports: c.imports, Stored: true, MaxDecodedSize: maxDecodedSize}
	parsed, err := parse.Schema(s.Type, source)
	return parsed, c.size, err
}

// CheckSyntax fetches a schema's references, and returns why it cannot be parsed, or nil.
func CheckSyntax(ctx context.Context, r Registry, s client.Schema) error {
	_, _, err := resolve(ctx, r, s, 0)
	return err
}

type importCollector struct {
	registry Registry
	seen     map[string]bool // by name: the first reference with a name counts
	imports  []schema.Import
	size     int
}

func (c *importCollector) collect(ctx context.Context, parent client.Schema) error {
	for _, ref := range parent.References {
		if c.seen[ref.Name] {
			continue
		}
		c.seen[ref.Name] = true
		subject := inContextOf(parent.Subject, ref.Subject)
		child, err := c.registry.Version(ctx, subject, ref.Version)
		if err != nil {
			return fmt.Errorf("reference %.200q: %w", ref.Name, markOutage(err))
		}
		c.size += len(child.Text)
		if len(c.seen) > maxReferences || c.size > maxSourceSize {
			return fmt.Errorf("%w: more than %d references or %d bytes", schema.ErrLimit, maxReferences, maxSourceSize)
		}
		child.Subject = subject
		if err := c.collect(ctx, child); err != nil {
			return err
		}
		c.imports = append(c.imports, schema.Import{Name: ref.Name, Text: child.Text})
	}
	return nil
}

// inContextOf gives subject the prefix ":.CONTEXT:" of parent, unless it has its own.
func inContextOf(parent, subject string) string {
	rest, hasContext := strings.CutPrefix(parent, ":.")
	if !hasContext || strings.HasPrefix(subject, ":.") {
		return subject
	}
	name, _, _ := strings.Cut(rest, ":")
	return ":." + name + ":" + subject
}
