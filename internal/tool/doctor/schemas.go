package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/health"
	"github.com/kalda/kalda/internal/core/subjects"
	"github.com/kalda/kalda/internal/format/schemalog"
	"github.com/kalda/kalda/internal/query/healthquery"
	"github.com/kalda/kalda/internal/registry/parse"
	"github.com/kalda/kalda/internal/registry/schema"
	"github.com/kalda/kalda/internal/registry/store"
)

const (
	schemasCheck = "schemas"
	// maxSkippedRecords bounds those that are listed, since the topic may hold something else altogether.
	maxSkippedRecords = 20

	copyAdvice = "Copy the records before you switch Kalda's registry on; see docs/how-to/take-over-schemas.md."
	readAdvice = "Check the name against kafkastore.topic, and that this user has Read on the topic."
)

var errNoTopic = errors.New("the topic does not exist, or is hidden from this user")

// schemasTopic is what was read from a schema registry's topic.
type schemasTopic struct {
	subjects.State
	name       string
	leader     kmsg.Requestor
	partitions int
	skipped    []string // why, for each record that has no effect
}

func readSchemasTopic(
	ctx context.Context, c *health.Cluster, brokers *healthquery.Links, name string,
) (*schemasTopic, error) {
	i := slices.IndexFunc(c.Topics, func(t health.Topic) bool { return t.Name == name })
	if i < 0 || len(c.Topics[i].Partitions) == 0 {
		return nil, errNoTopic
	}
	partitions := c.Topics[i].Partitions
	leader := c.Broker(partitions[0].Leader)
	if leader == nil {
		return nil, errors.New("the topic has no leader")
	}
	t := &schemasTopic{name: name, leader: brokers.To(leader.ID, leader.Addr), partitions: len(partitions)}
	return t, store.Scan(ctx, t.leader, name, t.apply)
}

func (t *schemasTopic) apply(offset int64, r schemalog.Record) bool {
	err := t.Apply(r)
	key, _ := schemalog.DecodeKey(r.Key)
	if err == nil && !key.IsKnown() && r.Value != nil {
		err = fmt.Errorf("records of the type %.100q are not supported", key.Type)
	}
	switch {
	case err == nil:
	case len(t.skipped) < maxSkippedRecords:
		t.skipped = append(t.skipped, fmt.Sprintf("Kalda skips the record at offset %d: %v", offset, err))
	case len(t.skipped) == maxSkippedRecords:
		t.skipped = append(t.skipped, "Kalda skips further records, which are not listed")
	}
	return true
}

// checkSchemas lists what would change if Kalda took over the registry in Options.SchemasTopic.
func (x *examination) checkSchemas(ctx context.Context, c *health.Cluster, brokers *healthquery.Links) {
	where := "topic " + x.options.SchemasTopic
	t, err := readSchemasTopic(ctx, c, brokers, x.options.SchemasTopic)
	if err != nil {
		x.addFinding(Error, schemasCheck, where, "cannot read the schemas: "+err.Error(), readAdvice)
		return
	}
	x.recordCheck(fmt.Sprintf("schemas in %s: %d versions", where, t.Len()), problemIn(schemasCheck))
	if !t.HasSchemas() {
		x.addFinding(Warning, schemasCheck, where, "the topic holds no schemas", "Check the name against kafkastore.topic.")
	}
	for _, why := range t.skipped {
		x.addFinding(Warning, schemasCheck, where, why, "Check that no client depends on it.")
	}
	for _, d := range t.Differences(checkComparable) {
		x.addFinding(Warning, schemasCheck, where+", "+cmp.Or(d.Subject, "the defaults"), d.What, d.Advice)
	}
	if defaults, _ := t.OwnConfig(""); defaults["compatibilityLevel"] == nil {
		level := t.Config("").Text("compatibilityLevel")
		x.addFinding(Info, schemasCheck, where, "the default compatibility level will be "+level,
			"If the other registry's file sets schema.compatibility.level, store that level with PUT /config.")
	}
	if t.name == schemalog.Topic {
		x.checkSchemasSettings(ctx, t)
		return
	}
	own, err := readSchemasTopic(ctx, c, brokers, schemalog.Topic)
	switch {
	case errors.Is(err, errNoTopic):
		x.compareSchemas(t, new(subjects.State))
	case err != nil:
		x.addFinding(Error, schemasCheck, where, "cannot compare it with _schemas: "+err.Error(), readAdvice)
	default:
		x.compareSchemas(t, &own.State)
		x.checkSchemasSettings(ctx, own)
	}
}

// compareSchemas checks that own, the content of _schemas, is a whole copy of a topic with another name.
func (x *examination) compareSchemas(t *schemasTopic, own *subjects.State) {
	where := "topic " + t.name
	if n := own.Clashes(&t.State); n > 0 {
		x.addFinding(Error, schemasCheck, where,
			fmt.Sprintf("the ids or numbers of %d versions name other schemas in _schemas", n),
			"Do not copy the records. Import these schemas into a context of their own.")
	} else if versions, configs := own.Lacks(&t.State); versions+configs > 0 {
		x.addFinding(Warning, schemasCheck, where,
			fmt.Sprintf("Kalda serves only _schemas, which lacks %d versions and %d configs of this topic", versions, configs),
			copyAdvice)
	}
}

func (x *examination) checkSchemasSettings(ctx context.Context, t *schemasTopic) {
	where := "topic " + t.name
	if t.partitions != 1 {
		x.addFinding(Error, schemasCheck, where, fmt.Sprintf("the topic has %d partitions", t.partitions),
			"Kalda's registry needs exactly one. Save the records, and create the topic again.")
	}
	settings, err := healthquery.Settings(ctx, t.leader, kmsg.ConfigResourceTypeTopic, []string{t.name})
	if err != nil {
		gap := health.Gap{Kind: health.Unavailable, What: "the topic's settings", Why: err.Error()}
		x.addHealth(gap.Finding(where))
	}
	for _, s := range settings[t.name] {
		if s.Name == "cleanup.policy" && s.Value != nil && *s.Value != "compact" {
			x.addFinding(Error, schemasCheck, where, "retention can delete schemas, so Kalda's registry writes nothing",
				"Set cleanup.policy=compact on the topic.")
		}
	}
}

// checkComparable compares a schema with itself, which fails if any comparison with it would.
func checkComparable(from subjects.Source) error {
	source := schema.Source{Text: from.Text, Stored: true}
	for _, imported := range from.Imports {
		source.Imports = append(source.Imports, schema.Import(imported))
	}
	parsed, err := parse.Schema(cmp.Or(schema.Type(from.Type), schema.Avro), source)
	if err == nil {
		_, err = parsed.CheckReads(parsed)
	}
	return err
}
