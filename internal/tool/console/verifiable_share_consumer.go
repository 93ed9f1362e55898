package console

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
)

func verifiableShareSpec() *opt.Spec {
	return &opt.Spec{
		About: "This tool consumes a topic as a member of a share group and prints each consumer event as JSON.",
		Flags: []opt.Flag{
			opt.Value("bootstrap-server", "host:port,...", "REQUIRED: the brokers to connect to."),
			opt.Value("topic", "topic", "REQUIRED: the topic to consume."),
			opt.Value("group-id", "id", "REQUIRED: the share group."),
			opt.Value("max-messages", "number", "Exit after this many acknowledgements (default: -1, no limit)."),
			{Name: "verbose", Help: "Print every record."},
			opt.Value("acknowledgement-mode", "mode", "The mode: auto (the default), sync or async. In every mode, the records of one poll are acknowledged before the next poll."),
			opt.Value("ack-pattern", "types", "With sync or async: a comma-separated cycle of accept, release, reject and renew. "+
				"A record gets the entry at its offset modulo the list's length. After each renewal it gets the next entry."),
			opt.Value("offset-reset-strategy", "strategy", "Set the group's share.auto.offset.reset before joining: earliest or latest."),
			opt.Values("command-config", "file", "A file of client properties. Command-line options override them."),
		},
	}
}

// VerifiableShareConsumer is kafka-verifiable-share-consumer.
func VerifiableShareConsumer(env *cli.Env, args []string) int {
	env.Name = "verifiable-share-consumer" // the name that Apache's tool uses in usage errors
	code := 0
	required := []string{"topic", "group-id"}
	errorCode := env.RunArgparse(args, verifiableShareSpec(), required, func(o *opt.Options) error {
		v, err := newVerifiableShareConsumer(env, o)
		if err != nil {
			return err
		}
		stop, stopNotify := notifyShutdown()
		defer stopNotify()
		code = v.run(stop, "share consumer", v.consume)
		return nil
	})
	return max(errorCode, code)
}

// verifiableShareConsumer is one run of kafka-verifiable-share-consumer. For this tool, --max-messages counts
// successful acknowledgements instead of consumed records.
type verifiableShareConsumer struct {
	*verifiableConsumer
	options    *opt.Options
	props      kclient.Props
	ackPattern []kgo.AckStatus // from --ack-pattern; if it is empty, every record is accepted

	ackErrorsMu sync.Mutex
	ackErrors   map[topicPartition]error // by partition, the errors during the current acknowledge call
}

func newVerifiableShareConsumer(env *cli.Env, o *opt.Options) (*verifiableShareConsumer, error) {
	limit, err := cli.ArgparseInt(o, "max-messages", -1, 32)
	if err != nil {
		return nil, err
	}
	p := kclient.Props{}
	if err := loadVerifiableConfig(env, o, p, ""); err != nil {
		return nil, err
	}
	pattern, err := parseAckPattern(o)
	if err != nil {
		return nil, err
	}
	if err := p.ValidateForShareGroup(); err != nil {
		return nil, asUncaughtException(err)
	}
	p["bootstrap.servers"], p["group.id"] = o.ValueOr("bootstrap-server", ""), o.ValueOr("group-id", "")
	if len(pattern) > 0 {
		p["share.acknowledgement.mode"] = "explicit"
	}
	base := &verifiableConsumer{
		Env: env, eventPrinter: newEventPrinter(env.Out), verbose: o.Has("verbose"), maxMessages: limit,
		closeTimeout: 30 * time.Second,
	}
	return &verifiableShareConsumer{verifiableConsumer: base, options: o, props: p, ackPattern: pattern}, nil
}

// ackTypeNames returns Java's names for the values of kgo.AckStatus, which start at 1.
func ackTypeNames() []string { return []string{"ACCEPT", "RELEASE", "REJECT", "RENEW"} }

// parseAckPattern parses --ack-pattern and validates --acknowledgement-mode.
func parseAckPattern(o *opt.Options) (pattern []kgo.AckStatus, _ error) {
	const unknown = "java.lang.IllegalArgumentException: No enum constant org.apache.kafka.%s.%s"
	mode := strings.ToUpper(o.ValueOr("acknowledgement-mode", "auto"))
	if mode != "AUTO" && mode != "SYNC" && mode != "ASYNC" {
		return nil, asUncaughtException(fmt.Errorf(unknown, "tools.VerifiableShareConsumer.AcknowledgementMode", mode))
	}
	text := strings.TrimRight(o.ValueOr("ack-pattern", ""), ",")
	if text == "" {
		return nil, nil
	}
	for word := range strings.SplitSeq(text, ",") {
		word = strings.ToUpper(strings.TrimSpace(word))
		i := slices.Index(ackTypeNames(), word)
		if i < 0 {
			return nil, asUncaughtException(fmt.Errorf(unknown, "clients.consumer.AcknowledgeType", word))
		}
		pattern = append(pattern, kgo.AckStatus(i+1))
	}
	if mode == "AUTO" {
		return nil, cli.Usagef("--ack-pattern requires --acknowledgement-mode to be 'sync' or 'async', not 'auto'")
	}
	if !slices.ContainsFunc(pattern, func(s kgo.AckStatus) bool { return s != kgo.AckRenew }) {
		return nil, cli.Usagef("--ack-pattern must contain at least one non-RENEW type, or records would be renewed forever")
	}
	return pattern, nil
}

// consume sets the group's offset reset strategy, then joins the group and consumes until --max-messages is
// reached.
func (v *verifiableShareConsumer) consume(ctx context.Context) error {
	if err := v.setOffsetReset(ctx); err != nil || v.maxMessages == 0 {
		return err
	}
	sub := kclient.Subscription{
		Topic: v.options.ValueOr("topic", ""), ShareGroup: true,
		OnAcknowledged: v.onAckResults,
	}
	reader, err := kclient.NewReader(v.Env, v.props, sub)
	if err != nil {
		return err
	}
	v.reader = reader
	for v.wantsMore(ctx) && err == nil {
		var records []*kgo.Record
		records, err = reader.Poll(ctx, 0)
		// Java's consumer returns renewed records again from its next poll, whereas franz-go's next poll would
		// acknowledge them as accepted. So renewed records are processed again here, before the next poll.
		for renewals := 0; len(records) > 0 && v.wantsMore(ctx); renewals++ {
			records = v.acknowledge(ctx, records, renewals)
		}
		for _, r := range records {
			r.Ack(kgo.AckRelease)
		}
	}
	return err
}

func (v *verifiableShareConsumer) wantsMore(ctx context.Context) bool {
	return ctx.Err() == nil && (v.maxMessages < 0 || v.consumed < v.maxMessages)
}

func (v *verifiableShareConsumer) setOffsetReset(ctx context.Context) error {
	strategy := strings.ToLower(v.options.ValueOr("offset-reset-strategy", ""))
	if strategy == "" {
		return nil
	}
	_, client, err := kclient.AdminFromOptions(v.Env, v.options)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: v.props["group.id"],
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "share.auto.offset.reset", Op: kmsg.IncrementalAlterConfigOpSet, Value: &strategy},
		},
	}}
	resp, err := req.RequestWith(ctx, kclient.RetryingClient{Client: client})
	if err != nil {
		return err
	}
	for _, r := range resp.Resources {
		if err := java.ErrorFor(r.ErrorCode, r.ErrorMessage); err != nil {
			return err
		}
	}
	v.print(struct {
		event
		Strategy string `json:"offsetResetStrategy"`
	}{newEvent("offset_reset_strategy_set"), strategy})
	return nil
}

// partitionRecords describes the records of one partition in an event.
type partitionRecords struct {
	topicPartition
	Count   int     `json:"count"`
	Offsets []int64 `json:"offsets"`

	ackTypes map[string]int
	renewed  []*kgo.Record
}

// acknowledge prints and acknowledges records, waits for the result and prints it. renewals is the number of
// times that these records have been renewed. It returns the records that it renewed again.
func (v *verifiableShareConsumer) acknowledge(
	ctx context.Context, records []*kgo.Record, renewals int,
) []*kgo.Record {
	v.ackErrorsMu.Lock()
	v.ackErrors = map[topicPartition]error{}
	v.ackErrorsMu.Unlock()
	sets := v.printConsumed(records, renewals)
	for _, r := range records {
		r.Ack(v.ackType(r, renewals))
	}
	wait, cancel := context.WithTimeout(context.WithoutCancel(ctx), v.closeTimeout)
	defer cancel()
	flushErr := v.reader.Client.FlushAcks(wait)
	var renewed []*kgo.Record
	for _, set := range sets {
		v.ackErrorsMu.Lock()
		err := cmp.Or(v.ackErrors[set.topicPartition], flushErr)
		v.ackErrorsMu.Unlock()
		v.printAcknowledged(set, err)
		if err == nil {
			v.consumed += int64(set.Count)
			renewed = append(renewed, set.renewed...)
			continue
		}
		for _, r := range set.renewed {
			r.Ack(kgo.AckRelease)
		}
	}
	return renewed
}

func (v *verifiableShareConsumer) ackType(r *kgo.Record, renewals int) kgo.AckStatus {
	if len(v.ackPattern) == 0 {
		return kgo.AckAccept
	}
	return v.ackPattern[(r.Offset+int64(renewals))%int64(len(v.ackPattern))]
}

// printConsumed prints the events of a poll, and returns its records by partition.
func (v *verifiableShareConsumer) printConsumed(records []*kgo.Record, renewals int) []*partitionRecords {
	slices.SortFunc(records, func(a, b *kgo.Record) int {
		return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
	})
	var sets []*partitionRecords
	for _, r := range records {
		if v.verbose {
			v.print(recordEvent(r))
		}
		if at := (topicPartition{r.Topic, r.Partition}); len(sets) == 0 || sets[len(sets)-1].topicPartition != at {
			sets = append(sets, &partitionRecords{topicPartition: at, ackTypes: map[string]int{}})
		}
		set, status := sets[len(sets)-1], v.ackType(r, renewals)
		set.Count, set.Offsets = set.Count+1, append(set.Offsets, r.Offset)
		set.ackTypes[ackTypeNames()[status-1]]++
		if status == kgo.AckRenew {
			set.renewed = append(set.renewed, r)
		}
	}
	v.print(struct {
		event
		Count      int                 `json:"count"`
		Partitions []*partitionRecords `json:"partitions"`
	}{newEvent("records_consumed"), len(records), sets})
	return sets
}

func (v *verifiableShareConsumer) onAckResults(_ *kgo.Client, results kgo.ShareAckResults) {
	v.ackErrorsMu.Lock()
	defer v.ackErrorsMu.Unlock()
	for _, r := range results {
		if r.Err != nil && v.ackErrors != nil {
			v.ackErrors[topicPartition{r.Topic, r.Partition}] = r.Err
		}
	}
}

func (v *verifiableShareConsumer) printAcknowledged(set *partitionRecords, err error) {
	e := struct {
		event
		Count      int                 `json:"count"`
		Partitions []*partitionRecords `json:"partitions"`
		Success    bool                `json:"success"`
		Error      string              `json:"error,omitempty"`
		AckTypes   map[string]int      `json:"ackTypeCounts,omitempty"`
	}{newEvent("offsets_acknowledged"), set.Count, []*partitionRecords{set}, err == nil, "", nil}
	if err != nil {
		e.Error = java.Message(err, "acknowledge")
	} else if len(v.ackPattern) > 0 {
		e.AckTypes = set.ackTypes
	}
	v.print(e)
}
