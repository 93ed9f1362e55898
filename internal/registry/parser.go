package registry

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"sync"

	"github.com/kalda/kalda/internal/core/subjects"
	"github.com/kalda/kalda/internal/registry/parse"
	"github.com/kalda/kalda/internal/registry/schema"
)

const (
	maxCacheBytes = 32 << 20
	// A parsed schema is estimated to take entryBytes, and bytesPerByte for each byte of its texts.
	entryBytes, bytesPerByte = 4 << 10, 24
	// maxChecks bounds the schemas that are parsed or compared at once, and so the cores taken from the broker.
	maxChecks = 2
)

// schemaCache holds parsed schemas by the hash of their texts. When it is full, random ones make room.
type schemaCache struct {
	checks   slots
	capacity int

	mu      sync.Mutex
	entries map[[sha256.Size]byte]cachedSchema
	bytes   int
}

type cachedSchema struct {
	schema schema.Schema
	bytes  int
}

func newSchemaCache(capacity int) *schemaCache {
	return &schemaCache{
		checks: newSlots(maxChecks), capacity: capacity, entries: map[[sha256.Size]byte]cachedSchema{},
	}
}

func (c *schemaCache) parse(from subjects.Source) (schema.Schema, error) {
	source := schema.Source{Text: from.Text, Stored: from.Stored}
	hash := sha256.New()
	size, _ := fmt.Fprintf(hash, "%q %t %d %s", from.Type, from.Stored, len(from.Text), from.Text)
	for _, imported := range from.Imports {
		n, _ := fmt.Fprintf(hash, "%q %d %s", imported.Name, len(imported.Text), imported.Text)
		size += n
		source.Imports = append(source.Imports, schema.Import(imported))
	}
	key := [sha256.Size]byte(hash.Sum(nil))
	c.mu.Lock()
	entry, ok := c.entries[key]
	c.mu.Unlock()
	if ok {
		return entry.schema, nil
	}
	parsed, err := parse.Schema(cmp.Or(schema.Type(from.Type), schema.Avro), source)
	if err != nil {
		return nil, err
	}
	c.add(key, cachedSchema{parsed, entryBytes + size*bytesPerByte})
	return parsed, nil
}

func (c *schemaCache) add(key [sha256.Size]byte, entry cachedSchema) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, ok := c.entries[key]; ok || entry.bytes > c.capacity {
		return
	}
	c.bytes += entry.bytes
	for victim, old := range c.entries {
		if c.bytes <= c.capacity {
			break
		}
		delete(c.entries, victim)
		c.bytes -= old.bytes
	}
	c.entries[key] = entry
}

// parser is the subjects.Parser of one request. It takes a slot for each step, so that a long transitive
// check lets other requests through, and ends at the request's deadline.
type parser struct {
	ctx   context.Context
	cache *schemaCache
	from  sender
}

func (q *request) parser() parser { return parser{q.ctx(), q.schemas, q.user.Client()} }

// Print implements subjects.Parser.
func (p parser) Print(source subjects.Source, normalize bool) (string, error) {
	if normalize {
		return p.render(source, schema.Schema.Normalized)
	}
	return p.render(source, schema.Schema.Canonical)
}

// Structure implements subjects.Parser.
func (p parser) Structure(source subjects.Source, normalize bool) (string, error) {
	return p.render(source, func(s schema.Schema) string {
		if loose, ok := s.(schema.LooselyStructured); ok && normalize {
			return loose.LooseStructure()
		}
		if structured, ok := s.(schema.Structured); ok {
			return structured.Structure()
		}
		return s.Canonical()
	})
}

// FormerText implements subjects.Parser. Only Protobuf's text has changed.
func (p parser) FormerText(source subjects.Source) (string, error) {
	return p.render(source, func(s schema.Schema) string {
		if changed, ok := s.(interface{ FormerText() string }); ok {
			return changed.FormerText()
		}
		return s.Canonical()
	})
}

// Violations implements subjects.Parser.
func (p parser) Violations(source subjects.Source) ([]subjects.Violation, error) {
	if err := p.cache.checks.acquire(p.ctx, p.from); err != nil {
		return nil, err
	}
	defer p.cache.checks.release(p.from)
	source.Stored = false
	_, err := p.cache.parse(source)
	if err == nil {
		return nil, nil
	}
	broken, ok := errors.AsType[schema.Violations](err)
	if !ok {
		broken = schema.Violations{{Rule: "valid", Err: err}}
	}
	if err := p.cache.checkUsable(source); err != nil {
		broken = append(broken, schema.Violation{Rule: subjects.RuleUsable, Err: err})
	}
	violations := make([]subjects.Violation, len(broken))
	for i, v := range broken {
		violations[i] = subjects.Violation{Rule: v.Rule, Message: v.Err.Error()}
	}
	return violations, nil
}

// checkUsable checks that a schema, once it is stored, can be parsed again and compared.
func (c *schemaCache) checkUsable(source subjects.Source) error {
	source.Stored = true
	sent, err := c.parse(source)
	if err != nil {
		return err
	}
	source.Text = sent.Canonical()
	stored, err := c.parse(source)
	if err != nil {
		return err
	}
	_, err = stored.CheckReads(sent)
	return err
}

func invalidSchema(cause error) error {
	return subjects.InvalidSchema.Errorf("Invalid schema: %v", cause)
}

// serialize returns the descriptor of a Protobuf schema, in base64.
func (p parser) serialize(source subjects.Source) (string, error) {
	type protobuf interface{ Serialized() string }
	return p.render(source, func(s schema.Schema) string { return s.(protobuf).Serialized() })
}

// resolve returns an Avro schema with its references written out.
func (p parser) resolve(source subjects.Source) (string, error) { return p.Structure(source, false) }

func (p parser) render(source subjects.Source, form func(schema.Schema) string) (string, error) {
	if err := p.cache.checks.acquire(p.ctx, p.from); err != nil {
		return "", err
	}
	defer p.cache.checks.release(p.from)
	parsed, err := p.cache.parse(source)
	if err != nil {
		return "", invalidSchema(err)
	}
	return form(parsed), nil
}

// CheckReads implements subjects.Parser.
func (p parser) CheckReads(reader, writer subjects.Source) ([]string, error) {
	if err := p.cache.checks.acquire(p.ctx, p.from); err != nil {
		return nil, err
	}
	defer p.cache.checks.release(p.from)
	parsedReader, readerErr := p.cache.parse(reader)
	parsedWriter, writerErr := p.cache.parse(writer)
	if err := cmp.Or(readerErr, writerErr); err != nil {
		return nil, invalidSchema(err)
	}
	check := parsedReader.CheckReads
	if lenient, ok := parsedReader.(schema.Lenient); ok && reader.ReadsLeniently {
		check = lenient.CheckReadsLeniently
	}
	reasons, err := check(parsedWriter)
	if err != nil {
		return nil, subjects.InvalidSchema.Errorf("Cannot check the compatibility: %v", err)
	}
	return reasons, nil
}
