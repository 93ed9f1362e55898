package groups

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/textfile"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
)

func streamsResetSpec() *opt.Spec {
	return &opt.Spec{
		About: "This tool has a stopped Kafka Streams application start anew: it moves the offsets of its input topics, back to the oldest record unless told otherwise, and deletes its internal topics. Output topics stay. " +
			"Local state stays too: call KafkaStreams#cleanUp() in every instance, or delete its state directory, or results will be wrong. " +
			"What --dry-run shows can't be undone once it is done.",
		Flags: []opt.Flag{
			opt.Value("application-id", "id", "REQUIRED: the application.id."),
			{
				Name: "bootstrap-server", Short: "bootstrap-servers", Arity: opt.Required, Arg: "host:port,...",
				Help: "The brokers to ask (default localhost:9092).",
			},
			{Name: "zookeeper", Arity: opt.Optional, Arg: "host:port", Help: "Has no effect."},
			opt.Value("input-topics", "t1,t2", "The application's input topics."),
			opt.Value("intermediate-topics", "t1,t2", "Deprecated: topics it writes and reads, from their end on."),
			opt.Value("internal-topics", "t1,t2", "Delete these internal topics only."),
			opt.Value("to-offset", "offset", "Move offsets to this one."),
			opt.Value("to-datetime", "datetime", "Move offsets to the first record since YYYY-MM-DDThh:mm:ss.sss."),
			opt.Value("by-duration", "PnDTnHnMnS", "Move offsets to the first record since so long ago."),
			{Name: "to-earliest", Help: "Move offsets to the oldest record (the default)."},
			{Name: "to-latest", Help: "Move offsets to the end."},
			opt.Value("from-file", "file", "Move offsets as a CSV file says: topic,partition,offset."),
			opt.Value("shift-by", "number", "Move offsets by so many records, back if negative."),
			opt.Value("config-file", "file", "The old name of --command-config."),
			opt.Value("command-config", "file", "Properties for the clients."),
			{Name: "force", Help: "Remove the group's members first: of an application that is stopped, but whose session time-out is long."},
			{Name: "dry-run", Help: "Only show what would be done."},
		},
	}
}

// ResetStreams is kafka-streams-application-reset.
func ResetStreams(env *cli.Env, args []string) int {
	spec := streamsResetSpec()
	o, err := spec.Parse(args)
	if err != nil {
		return env.Usage(spec, err.Error())
	}
	if code := env.Preamble(spec, o, append(args, "")); code >= 0 { // no arguments: one is missing
		return code
	}
	if err := checkStreamsReset(o); err != nil {
		return env.Usage(spec, err.Error())
	}
	code, err := resetApplication(env, o)
	if err != nil {
		fmt.Fprintf(env.Err, "ERROR: %[1]s\n%[1]s\n", java.Throwable(err, "describeGroups"))
		return 1
	}
	return code
}

func checkStreamsReset(o *opt.Options) error {
	if !o.Has("application-id") {
		return errors.New("Missing required option(s) [application-id]")
	}
	ways := []string{
		"to-offset", "to-datetime", "by-duration", "to-earliest", "to-latest", "from-file", "shift-by",
	}
	for _, way := range ways {
		if err := o.Exclude(way, ways...); err != nil {
			return err
		}
	}
	return o.Exclude("config-file", "command-config")
}

// streamsReset is one run of kafka-streams-application-reset. What it has in common with
// kafka-consumer-groups, it borrows.
type streamsReset struct {
	*groupsRun
	group        string
	topics       []string // all but the cluster's own
	input, inner []string // inner: topics that the application both writes and reads
}

func resetApplication(env *cli.Env, o *opt.Options) (code int, err error) {
	env.Renamed(o, "config-file", "command-config")
	p := kclient.Props{}
	for _, file := range cli.Either(o, "command-config", "config-file") {
		if p, err = kclient.LoadProps(env.Err, file); err != nil {
			return 1, err
		}
	}
	client, err := kclient.ConnectAdmin(env, o.Or("bootstrap-server", "localhost:9092"), p)
	if err != nil {
		return 1, err
	}
	defer client.Close()
	ctx, cancel := kclient.APIContext(p)
	defer cancel()
	s := &streamsReset{
		groupsRun: &groupsRun{Env: env, Options: o, client: client, admin: kadm.NewClient(client)},
		group:     o.Or("application-id", ""),
		input:     listOf(o, "input-topics"), inner: listOf(o, "intermediate-topics"),
	}
	return s.run(ctx)
}

// listOf returns the values of an option that takes several, separated by commas.
func listOf(o *opt.Options, name string) []string {
	if !o.Has(name) {
		return nil
	}
	return strings.Split(strings.Join(o.All(name), ","), ",")
}

// javaList is a list as Java prints it.
func javaList(words []string) string { return "[" + strings.Join(words, ", ") + "]" }

func (s *streamsReset) run(ctx context.Context) (code int, err error) {
	if err := kclient.AwaitCoordinators(ctx, s.client, kclient.GroupCoordinator, s.group); err != nil {
		return 1, err
	}
	if err := s.alone(ctx); err != nil {
		return 1, err
	}
	listed, err := s.admin.ListTopics(ctx)
	if err != nil {
		return 1, err
	}
	s.topics = listed.Names()
	if s.Has("dry-run") {
		fmt.Fprintln(s.Out, "----Dry run displays the actions which will be performed when running Streams Reset Tool----")
	}
	code, err = s.moveOffsets(ctx)
	if err != nil {
		return 1, err
	}
	return code, s.deleteInternal(ctx)
}

// alone makes sure that the group has no members: they would commit over the new offsets.
func (s *streamsReset) alone(ctx context.Context) error {
	for tries := 0; ; tries++ {
		views, err := s.views(ctx, []string{s.group})
		var f *java.APIError
		switch {
		case errors.As(err, &f) && f.Code == kerr.GroupIDNotFound.Code:
			return nil
		case err != nil:
			return err
		case len(views[0].members) == 0:
			return nil
		case !s.Has("force"):
			var members []string
			for i := range views[0].members {
				members = append(members, views[0].members[i].String())
			}
			return fmt.Errorf("java.lang.IllegalStateException: Consumer group '%s' is still active and has following members: %s. "+
				"Make sure to stop all running application instances before running the reset tool. "+
				"You can use option '--force' to remove active members from the group.", s.group,
				javaList(members))
		}
		fmt.Fprintln(s.Out, "Force deleting all active members in the group: "+s.group)
		err = s.expel(ctx, views[0].members)
		if !errors.As(err, &f) || f.Code != kerr.UnknownMemberID.Code || tries == 3 {
			return err
		}
	}
}

// String is a member as Apache's admin client prints it.
func (m *memberView) String() string {
	set := func(parts kclient.TopicPartitions) string {
		var all []string
		for _, t := range parts.Topics() {
			for _, p := range parts[t] {
				all = append(all, fmt.Sprintf("%s-%d", t, p))
			}
		}
		return "(topicPartitions=" + strings.Join(all, ",") + ")"
	}
	instance, target, epoch, upgraded := m.instance, "Optional.empty", "null", "null"
	if instance == "" {
		instance = "null"
	}
	if m.hasTarget {
		target, epoch, upgraded = "Optional["+set(m.target)+"]", m.epoch, strconv.FormatBool(m.upgraded)
	}
	return fmt.Sprintf("(memberId=%s, groupInstanceId=%s, rackId=null, clientId=%s, host=%s, assignment=%s, targetAssignment=%s, memberEpoch=%s, upgraded=%s)", m.id, instance, m.client, m.host, set(m.assigned),
		target, epoch, upgraded)
}

// expel removes members from the group.
func (s *streamsReset) expel(ctx context.Context, members []memberView) error {
	req := kmsg.NewPtrLeaveGroupRequest()
	req.Group = s.group
	reason := "member was removed by an admin"
	for i := range members {
		m := kmsg.NewLeaveGroupRequestMember()
		m.Reason = &reason
		if id := members[i].instance; id != "" {
			m.InstanceID = &id
		} else {
			m.MemberID = members[i].id
		}
		req.Members = append(req.Members, m)
	}
	resp, err := req.RequestWith(ctx, kclient.Retrying{Client: s.client})
	if err != nil {
		return err
	}
	err = java.ErrorFor(resp.ErrorCode, nil)
	for i := range resp.Members {
		err = cli.FirstError(err, java.ErrorFor(resp.Members[i].ErrorCode, nil))
	}
	return err
}

// known returns the topics that exist, and prints the others.
func (s *streamsReset) known(words []string, what, label string) (known []string) {
	var missing []string
	for _, t := range words {
		if slices.Contains(s.topics, t) {
			known = append(known, t)
		} else {
			missing = append(missing, t)
		}
	}
	if len(missing) > 0 {
		fmt.Fprintf(s.Out, "Following %s topics are not found, skipping them\n", what)
	}
	for _, t := range missing {
		fmt.Fprintln(s.Out, label+t)
	}
	return known
}

// moveOffsets moves the offsets of input topics, and has intermediate ones read from their end. Topics that
// don't exist make the code 1, but stop nothing.
func (s *streamsReset) moveOffsets(ctx context.Context) (code int, err error) {
	if s.Has("intermediate-topics") {
		fmt.Fprintln(s.Out, "WARN: `--intermediate-topics` is deprecated and will be removed in a future release")
	}
	if len(s.input)+len(s.inner) == 0 {
		fmt.Fprintln(s.Out, "No input or intermediate topics specified. Skipping seek.")
		return 0, nil
	}
	if len(s.input) > 0 {
		fmt.Fprintln(s.Out, "Reset-offsets for input topics "+javaList(s.input))
	}
	if len(s.inner) > 0 {
		fmt.Fprintln(s.Out, "Seek-to-end for intermediate topics "+javaList(s.inner))
	}
	input := s.known(s.input, "input", "Topic: ")
	inner := s.known(s.inner, "intermediate", "Topic:")
	if len(input) < len(s.input) || len(inner) < len(s.inner) {
		code = 1
	}
	if len(input)+len(inner) == 0 {
		return code, nil
	}
	offsets := make(kadm.Offsets)
	if len(input) > 0 {
		err = s.moveInput(ctx, input, offsets)
	}
	if len(inner) > 0 && err == nil {
		err = s.skipInner(ctx, inner, offsets)
	}
	if err == nil && !s.Has("dry-run") {
		err = s.commitOffsets(ctx, s.group, offsets)
	}
	if err != nil {
		return 1, err
	}
	fmt.Fprintln(s.Out, "Done.")
	return code, nil
}

func (s *streamsReset) moveInput(ctx context.Context, topics []string, offsets kadm.Offsets) error {
	fmt.Fprintf(s.Out, "Following input topics offsets will be reset to (for consumer group %s)\n", s.group)
	scope, err := s.partitionsOf(ctx, topics)
	if err != nil {
		return err
	}
	bounds, err := s.bounds(ctx, scope)
	if err != nil {
		return err
	}
	pick, err := s.rule(ctx, scope)
	if err != nil {
		if strings.HasPrefix(err.Error(), "java.text.") || strings.HasPrefix(err.Error(), "java.io.") {
			fmt.Fprintln(s.Err, "ERROR: Resetting offsets failed.") // those two kinds alone
		}
		return err
	}
	var lines []string
	for _, t := range scope.Topics() {
		for _, p := range cli.Sorted(scope[t]) {
			offset, err := pick(t, p, bounds[t][p])
			if err != nil {
				return err
			}
			offsets.AddOffset(t, p, offset, -1)
			lines = append(lines, fmt.Sprintf("Topic: %s Partition: %d Offset: %d", t, p, offset))
		}
	}
	fmt.Fprintln(s.Out, strings.Join(lines, "\n"))
	return nil
}

// within keeps an offset in its partition's range, and says when it had to, or all but.
func (s *streamsReset) within(offset int64, b bound) int64 {
	switch {
	case offset >= b.end:
		fmt.Fprintf(s.Out, "New offset (%d) is higher than latest offset. Value will be set to %d\n", offset, b.end)
		return b.end
	case offset <= b.start:
		fmt.Fprintf(s.Out, "New offset (%d) is lower than earliest offset. Value will be set to %d\n", offset,
			b.start)
		return b.start
	}
	return offset
}

// rule returns how to find a partition's new offset.
func (s *streamsReset) rule(ctx context.Context, scope kclient.TopicPartitions) (
	func(string, int32, bound) (int64, error), error,
) {
	switch {
	case s.Has("to-latest"):
		return func(_ string, _ int32, b bound) (int64, error) { return b.end, nil }, nil
	case s.Has("to-offset"):
		to, err := s.Int64("to-offset", 0)
		return func(_ string, _ int32, b bound) (int64, error) { return s.within(to, b), nil }, err
	case s.Has("shift-by"):
		by, err1 := s.Int64("shift-by", 0)
		committed, err2 := s.committed(ctx, s.group)
		return func(t string, p int32, b bound) (int64, error) {
			from := b.end // where a consumer without an offset starts
			if m, ok := committed[t][p]; ok {
				from = m.offset
			}
			return s.within(from+by, b), nil
		}, cli.FirstError(err1, err2)
	case s.Has("to-datetime", "by-duration"):
		return s.timed(ctx, scope)
	case s.Has("from-file"):
		return s.planned()
	}
	return func(_ string, _ int32, b bound) (int64, error) { return b.start, nil }, nil
}

// timed goes to the first record since a time.
func (s *streamsReset) timed(ctx context.Context, scope kclient.TopicPartitions) (
	func(string, int32, bound) (int64, error), error,
) {
	at, err := s.instant()
	if err != nil && s.Has("by-duration") {
		err = fmt.Errorf("java.time.format.DateTimeParseException: %w", err)
	}
	if err != nil {
		return nil, err
	}
	found, err := s.listOffsets(ctx, scope, at)
	return func(t string, p int32, b bound) (int64, error) {
		if offset, ok := found[t][p]; ok {
			return offset, nil
		}
		fmt.Fprintf(s.Out, "Partition %d from topic %s is empty, without a committed record. Falling back to latest known offset.\n", p, t)
		return b.end, nil
	}, err
}

// planned goes where a file says; it must speak of every partition.
func (s *streamsReset) planned() (func(string, int32, bound) (int64, error), error) {
	file := s.Or("from-file", "")
	rows, err := readOffsetFile(s.Err, file)
	if err != nil {
		return nil, err
	}
	const wrong = "java.text.ParseException: "
	if len(rows) == 0 {
		return nil, errors.New(wrong + "Error parsing reset plan CSV file. It is empty,")
	}
	if rows[0].group != "" {
		return nil, errors.New(wrong + "Reset plan CSV file is not following the format `TOPIC,PARTITION,OFFSET`.")
	}
	plan := make(map[string]int64)
	for _, r := range rows {
		if r.group != "" {
			return nil, &textfile.Error{Path: file, Line: r.line, Reason: "this tool takes no group column"}
		}
		plan[fmt.Sprintf("%s-%d", r.topic, r.partition)] = r.offset
	}
	return func(t string, p int32, b bound) (int64, error) {
		name := fmt.Sprintf("%s-%d", t, p)
		offset, ok := plan[name]
		if !ok {
			return 0, fmt.Errorf("java.lang.NullPointerException: The reset plan has no offset for %s", name)
		}
		return s.within(offset, b), nil
	}, nil
}

// skipInner has the application read intermediate topics from their end.
func (s *streamsReset) skipInner(ctx context.Context, topics []string, offsets kadm.Offsets) error {
	fmt.Fprintf(s.Out, "Following intermediate topics offsets will be reset to end (for consumer group %s)\n",
		s.group)
	scope, err := s.partitionsOf(ctx, topics)
	if err != nil {
		return err
	}
	ends, err := s.listOffsets(ctx, scope, kclient.LatestTimestamp)
	if err != nil {
		return err
	}
	for _, t := range topics {
		for _, p := range slices.Sorted(maps.Keys(ends[t])) {
			fmt.Fprintln(s.Out, "Topic: "+t)
			offsets.AddOffset(t, p, ends[t][p], -1)
		}
	}
	return nil
}

// internalTopic matches the names that Kafka Streams gives to its own topics, after the application's id.
var internalTopic = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`-changelog$|-repartition$|-subscription-registration-topic$|` +
		`-subscription-response-topic$|.+-KTABLE-FK-JOIN-SUBSCRIPTION-(REGISTRATION|RESPONSE)-\d+-topic$`)
})

func (s *streamsReset) deleteInternal(ctx context.Context) error {
	var own []string
	for _, t := range s.topics {
		used := slices.Contains(s.input, t) || slices.Contains(s.inner, t)
		if !used && strings.HasPrefix(t, s.group+"-") && internalTopic().MatchString(t) {
			own = append(own, t)
		}
	}
	how, gone := "inferred", own
	if named := listOf(s.Options, "internal-topics"); len(named) > 0 {
		for _, t := range named {
			if !slices.Contains(own, t) {
				return errors.New("java.lang.IllegalArgumentException: Invalid topic specified in the --internal-topics option. " +
					"Ensure that the topics specified are all internal topics. " +
					"Do a dry run without the --internal-topics option to see the list of all internal topics that can be deleted.")
			}
		}
		how, gone = "specified", named
	}
	fmt.Fprintf(s.Out, "Deleting %s internal topics %s\n", how, javaList(gone))
	if !s.Has("dry-run") && len(gone) > 0 {
		limit, cancel := context.WithTimeout(ctx, 30*time.Second)
		defer cancel()
		deleted, err := s.admin.DeleteTopics(limit, gone...)
		if err != nil {
			return err
		}
		failed := false
		for _, t := range deleted.Sorted() {
			if t.Err != nil {
				failed = true
				fmt.Fprintf(s.Err, "ERROR: deleting topic %s\n%s\n", t.Topic, java.Throwable(t.Err, "deleteTopics"))
			}
		}
		if failed {
			return errors.New("java.lang.RuntimeException: Encountered an error deleting one or more topics")
		}
	}
	fmt.Fprintln(s.Out, "Done.")
	return nil
}
