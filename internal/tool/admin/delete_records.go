package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
)

func deleteRecordsSpec() *opt.Spec {
	return &opt.Spec{
		About: "This tool helps to delete records of the given partitions down to the specified offset.",
		Flags: []opt.Flag{
			opt.Value("bootstrap-server", "host:port,...", "REQUIRED: the brokers to connect to."),
			opt.Target("offset-json-file", "file", "REQUIRED: JSON file with the offset, for each partition, before which to delete records. Format:\n"+
				"{\"partitions\":\n  [{\"topic\": \"foo\", \"partition\": 1, \"offset\": 1}],\n \"version\":1\n}"),
			opt.Value("command-config", "file", "Properties file for the admin client."),
		},
	}
}

// DeleteRecords is kafka-delete-records.
func DeleteRecords(env *cli.Env, args []string) int {
	return kclient.RunAdmin(env, args, deleteRecordsSpec(), []string{"bootstrap-server", "offset-json-file"},
		runDeleteRecords)
}

func runDeleteRecords(ctx context.Context, env *cli.Env, client *kgo.Client, o *opt.Options) error {
	file, err := readPlanFile(env.Err, o.ValueOr("offset-json-file", ""))
	if err != nil {
		return err
	}
	offsets, err := parseDeletionOffsets(file)
	if err != nil {
		return err
	}
	fmt.Fprintln(env.Out, "Executing records delete operation")
	results, err := kclient.RetryUntilReachable(ctx, func() (kadm.DeleteRecordsResponses, error) {
		return kadm.NewClient(client).DeleteRecords(ctx, offsets)
	})
	fmt.Fprintln(env.Out, "Records delete operation completed:")
	for _, offset := range offsets.Sorted() {
		r, answered := results.Lookup(offset.Topic, offset.Partition)
		if !answered {
			r.Err = deletionError(err, offset)
		}
		outcome := fmt.Sprint("low_watermark: ", r.LowWatermark)
		if r.Err != nil {
			env.MarkFailedUnless(r.Err, kerr.UnknownTopicOrPartition)
			outcome = "error: " + java.Throwable(r.Err, "deleteRecords")
		}
		fmt.Fprintf(env.Out, "partition: %s-%d\t%s\n", offset.Topic, offset.Partition, outcome)
	}
	return nil
}

// deletionError returns the error to print for a partition that has no result. err is the error of the whole
// DeleteRecords call.
func deletionError(err error, offset kadm.Offset) error {
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok {
		for _, shard := range shards.Errs {
			if req, ok := shard.Req.(*kmsg.DeleteRecordsRequest); ok && requestIncludes(req, offset) {
				return kclient.ShardError(kgo.ResponseShard{Meta: shard.Broker, Err: shard.Err})
			}
		}
	}
	return cmp.Or[error](err, kerr.UnknownTopicOrPartition)
}

func requestIncludes(req *kmsg.DeleteRecordsRequest, offset kadm.Offset) bool {
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			if t.Topic == offset.Topic && p.Partition == offset.Partition {
				return true
			}
		}
	}
	return false
}

// parseDeletionOffsets returns the offsets before which records are to be deleted.
func parseDeletionOffsets(file *planFile) (kadm.Offsets, error) {
	file.checkVersion()
	entries := file.entries("partitions", "topic", "partition", "offset")
	if entries == nil {
		file.fail(file.root, "Missing partitions field")
	}
	offsets := make(kadm.Offsets)
	for _, e := range entries {
		p := file.asPartition(e)
		if _, ok := offsets.Lookup(p.Topic, p.Partition); ok {
			file.fail(e, "Offset json file contains duplicate topic partitions: %s", p)
		}
		// -1: no leader epoch
		offsets.AddOffset(p.Topic, p.Partition, file.asInt64(file.requiredField(e, "offset")), -1)
	}
	return offsets, file.err
}
