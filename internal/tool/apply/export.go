package apply

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/core/desired"
	"github.com/kalda/kalda/internal/query/kafkaquery"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/manifest"
	"github.com/kalda/kalda/internal/tool/opt"
)

const aboutExport = `Usage: kalda export [--prefix TEXT] [--only topics|users]

Prints the cluster's topics and users as a file for kalda apply. It holds no passwords or internal topics.
`

// Export is `kalda export`.
func Export(env *cli.Env, args []string) int {
	spec := &opt.Spec{About: aboutExport, Flags: append([]opt.Flag{
		opt.Target("prefix", "text", "Print only the topics and users whose names begin with this."),
		opt.Target("only", "kind", "Print only topics, or only users."),
	}, connectionFlags()...)}
	return env.RunOwnTool(spec, args, func(o *opt.Options) error { return export(env, o) })
}

func export(env *cli.Env, o *opt.Options) error {
	prefix, only := strings.TrimSuffix(o.ValueOr("prefix", ""), "*"), o.ValueOr("only", "")
	switch {
	case len(o.Positional) > 0:
		return opt.Errorf("unexpected argument %q; use --prefix to choose names, and > to write a file", o.Positional[0])
	case o.Has("only") && only != "topics" && only != "users":
		return opt.Errorf("--only must be topics or users, not %q", only)
	}
	s, err := connect(env, o)
	if err != nil {
		return err
	}
	defer s.client.Close()
	var hidesUsers bool
	seen, err := s.atSomeBroker(func(o *observer) (err error) {
		if only != "users" {
			err = o.readAllTopics(prefix)
		}
		if only != "topics" && err == nil {
			err = o.readUsers()
			hidesUsers = kafkaquery.IsDenial(err)
		}
		return err
	})
	if hidesUsers && len(seen.cluster.Topics) == 0 {
		return errors.New("you may see the settings of no such topic, and you need the right describe on the cluster to see users")
	}
	if err != nil && !hidesUsers {
		return err
	}
	state, notes := desired.Export(seen.cluster, prefix)
	for _, note := range append(notes, seen.omissions(hidesUsers)...) {
		env.Warnf("%s.", note)
		env.Tolerate(errors.New(note))
	}
	if len(state.Topics)+len(state.Users) == 0 && prefix != "" {
		env.Warnf("no name begins with %s.", prefix)
	}
	_, err = io.WriteString(env.Out, manifest.Format(state))
	return err
}

// readAllTopics reads the topics with a prefix that the caller may see.
func (o *observer) readAllTopics(prefix string) error {
	if err := o.readMetadata(nil); err != nil {
		return err
	}
	maps.DeleteFunc(o.cluster.Topics, func(name string, _ *desired.LiveTopic) bool {
		return !strings.HasPrefix(name, prefix) || desired.IsInternal(name)
	})
	names := slices.Sorted(maps.Keys(o.cluster.Topics))
	mayMove := func(name string) bool {
		return slices.ContainsFunc(o.cluster.Topics[name].Partitions, desired.Partition.MayBeMoving)
	}
	if err := o.readMoves(where(names, mayMove)); err != nil {
		return err
	}
	return o.readSettings(names)
}

// omissions names what an export lacks because the caller may not see it.
func (o *observer) omissions(hidesUsers bool) (notes []string) {
	if hidden := slices.Sorted(maps.Keys(o.hidden)); len(hidden) > 0 {
		notes = append(notes, fmt.Sprintf("the export lacks %s, such as %s, on which you need the right describe-configs",
			cli.CountOf(len(hidden), "topic"), hidden[0]))
	}
	if hidesUsers {
		notes = append(notes, "the export lacks the users, for which you need the right describe on the cluster; --only topics leaves them out")
	}
	if o.cluster.HidesQuotas {
		notes = append(notes, "the export lacks the quotas, for which you need the right describe-configs on the cluster")
	}
	if o.cluster.HidesMoves {
		notes = append(notes, "some partitions may be moving, and may then be shown with too many replicas")
	}
	return notes
}
