package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/layout"
	"github.com/kalda/kalda/internal/format/tags"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
)

func logDirsSpec() *opt.Spec {
	return &opt.Spec{
		About: "This tool helps to query log directory usage on the specified brokers.",
		Flags: []opt.Flag{
			opt.Value("bootstrap-server", "host:port,...", "REQUIRED: the brokers to connect to."),
			opt.Value("command-config", "file", "Properties file for the admin client."),
			{Name: "describe", Help: "REQUIRED: describe the log directories."},
			cli.JSONFlag(),
			opt.Value("topic-list", "topic,...", "Comma-separated list of topics to describe (default: all)."),
			opt.Value("broker-list", "id,...", "Comma-separated list of the IDs of the brokers to query (default: all)."),
		},
	}
}

// LogDirs is kafka-log-dirs.
func LogDirs(env *cli.Env, args []string) int {
	return kclient.RunAdmin(env, args, logDirsSpec(), []string{"bootstrap-server", "describe"}, describeLogDirs)
}

func describeLogDirs(ctx context.Context, env *cli.Env, client *kgo.Client, o *opt.Options) error {
	var ids []int32
	for word := range strings.SplitSeq(o.ValueOr("broker-list", ""), ",") {
		word = strings.TrimSpace(word)
		if word == "" {
			continue
		}
		id, err := strconv.ParseInt(word, 10, 32)
		if err != nil {
			return fmt.Errorf("For input string: \"%s\"", word)
		}
		ids = append(ids, int32(id))
	}
	all, err := kclient.BrokerIDs(ctx, client)
	if err != nil {
		return err
	}
	var unknown []int32
	for _, id := range ids {
		if !slices.Contains(all, id) {
			unknown = append(unknown, id)
		}
	}
	if len(unknown) > 0 {
		return fmt.Errorf("ERROR: The given brokers do not exist from --broker-list: %s. Current existent brokers: %s",
			cli.JoinIDs(unknown), cli.JoinIDs(all))
	}
	if len(ids) == 0 {
		ids = all
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	if !env.WantsJSON() {
		fmt.Fprintln(env.Out, "Querying brokers for log directories information")
	}
	topics := strings.FieldsFunc(o.ValueOr("topic-list", ""), func(c rune) bool { return c == ',' })
	text, err := logDirsJSON(ctx, env, client, ids, topics)
	if err != nil {
		return err
	}
	if env.WantsJSON() {
		var document struct{ Brokers []cli.Object }
		decoder := json.NewDecoder(strings.NewReader(text))
		decoder.UseNumber()
		err := decoder.Decode(&document)
		env.AddJSON(document.Brokers...)
		return err
	}
	fmt.Fprintf(env.Out, "Received log directory information from brokers %s\n%s\n", cli.JoinIDs(ids), text)
	return nil
}

// logDirsJSON queries each broker and returns the result as JSON, with the fields in Apache's order.
func logDirsJSON(ctx context.Context, env *cli.Env, client *kgo.Client, ids []int32, topics []string,
) (string, error) {
	unseen := slices.Clone(topics)
	var b strings.Builder
	b.WriteString(`{"brokers":[`)
	for i, id := range ids {
		req := kmsg.NewPtrDescribeLogDirsRequest()
		// Ask for the sizes and offsets of tiered partitions, through a tagged field that Kalda adds to the
		// protocol (package tags defines these monitoring tags). Apache's brokers ignore the tag.
		tags.Set(&req.UnknownTags, tags.RemoteTier, nil)
		resp, err := req.RequestWith(ctx, kclient.Broker{Client: client, ID: id})
		if err == nil {
			err = java.ErrorFor(resp.ErrorCode, nil)
		}
		if err != nil {
			return "", err
		}
		if i > 0 {
			b.WriteByte(',')
		}
		fmt.Fprintf(&b, `{"broker":%d,"logDirs":[`, id)
		for j := range resp.Dirs {
			if j > 0 {
				b.WriteByte(',')
			}
			writeLogDir(&b, &resp.Dirs[j], topics)
			for _, t := range resp.Dirs[j].Topics {
				unseen = slices.DeleteFunc(unseen, func(name string) bool { return name == t.Topic })
			}
		}
		b.WriteString(`]}`)
	}
	b.WriteString(`],"version":1}`)
	for _, topic := range unseen {
		env.Warnf("--topic-list: these brokers have no topic with the name '%s'.", topic)
	}
	return b.String(), nil
}

func writeLogDir(b *strings.Builder, d *kmsg.DescribeLogDirsResponseDir, topics []string) {
	b.WriteString(`{"partitions":[`)
	first := true
	for _, t := range d.Topics {
		if len(topics) > 0 && !slices.Contains(topics, t.Topic) {
			continue
		}
		for _, p := range t.Partitions {
			if !first {
				b.WriteByte(',')
			}
			first = false
			fmt.Fprintf(b, `{"partition":"%s-%d","size":%d,"offsetLag":%d,"isFuture":%t`, t.Topic, p.Partition,
				p.Size, p.OffsetLag, p.IsFuture)
			if tiers, ok := tags.GetTiers(&p.UnknownTags); ok {
				fmt.Fprintf(b, `,"remoteSize":%d,"remoteSegments":%d,"logStartOffset":%d,"localLogStartOffset":%d`,
					tiers.RemoteBytes, tiers.RemoteSegments, tiers.LogStart, tiers.LocalStart)
			}
			b.WriteByte('}')
		}
	}
	errorJSON := "null"
	if d.ErrorCode != 0 {
		errorJSON = `"` + java.ExceptionClass(d.ErrorCode) + `"`
	}
	fmt.Fprintf(b, `],"error":%s,"logDir":%s}`, errorJSON, layout.Quote(d.Dir))
}
