package tool

import (
	"context"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/kclient"
	"github.com/kalda/kalda/internal/tool/opt"
	"github.com/kalda/kalda/internal/tool/schemas"
)

// completionTimeout bounds how long the Tab key waits for a cluster.
const completionTimeout = 3 * time.Second

// nameKind is what a word of a command line names, spelled as in --entity-type.
type nameKind string

const (
	topicName   nameKind = "topics"
	groupName   nameKind = "groups"
	profileName nameKind = "profiles"
	subjectName nameKind = "subjects"
)

// rejoinWords undoes bash's splitting of words such as host:9092 and --topic=a.
func rejoinWords(split []string) (words []string) {
	isSeparator := func(word string) bool { return word != "" && strings.Trim(word, ":=") == "" }
	for i, word := range split {
		if i > 0 && (isSeparator(word) || isSeparator(split[i-1])) {
			words[len(words)-1] += word
		} else {
			words = append(words, word)
		}
	}
	return words
}

// parseTyped parses the complete words of a command line. takesValue holds the tool's flags.
func parseTyped(args []string, takesValue map[string]bool) (*opt.Spec, *opt.Options, error) {
	spec := &opt.Spec{Flags: []opt.Flag{opt.Values("bootstrap-server", "host:port", "").WithShort("b")}}
	for name, hasValue := range takesValue {
		flag := opt.Flag{Name: strings.TrimLeft(name, "-"), OnRepeat: opt.UseAll}
		if hasValue {
			flag.Arity = opt.Required
		}
		switch {
		case flag.Name == "broker-list":
			flag.Arg = "host:port"
		case flag.Name != "config": // For --config, the tools that take topics mean a setting.
			flag.Arg = "file"
		}
		spec.Flags = append(spec.Flags, flag)
	}
	o, err := spec.Parse(args)
	return spec, o, err
}

// kindOfNextWord says what follows the words in o and then flag, which is empty before an argument.
func kindOfNextWord(tool string, o *opt.Options, flag string) nameKind {
	switch flag {
	case "--topic", "-t", "--topic-list", "--input-topic", "--input-topics", "--produce", "--consume":
		return topicName
	case "--group", "-g", "--group-id", "--application-id":
		return groupName
	case "--entity-name":
		return nameKind(o.ValueOr("entity-type", ""))
	}
	lacksTopic := len(o.Positional) == 0 && !o.Has("topic", "t")
	switch {
	case flag != "":
	case (tool == "produce" || tool == "consume") && lacksTopic:
		return topicName
	case tool == "lag":
		return groupName
	case tool == "profile" && len(o.Positional) == 1:
		return profileName
	case tool == "schemas" && len(o.Positional) == 1:
		return subjectName
	}
	return ""
}

// namesPipe reports whether the client file is a pipe or a terminal, whose content is for the command itself.
func namesPipe(o *opt.Options) bool {
	info, err := os.Stat(o.ValueOr("command-config", ""))
	return err == nil && !info.Mode().IsRegular()
}

// completeName returns the topics, groups, subjects or profiles that may follow args, or none on a failure.
func completeName(env *cli.Env, tool string, args []string, takesValue map[string]bool) []string {
	flag := ""
	if last := len(args) - 1; last >= 0 && takesValue[strings.TrimSuffix(args[last], "=")] {
		args, flag = args[:last], strings.TrimSuffix(args[last], "=")
	}
	var expanded []string
	for _, word := range args { // The shell passes the words as they were typed.
		expanded = append(expanded, env.ExpandHome(os.Expand(strings.Trim(word, `"'`), env.Getenv)))
	}
	spec, o, err := parseTyped(expanded, takesValue)
	if err != nil {
		return nil
	}
	kind := kindOfNextWord(tool, o, flag)
	if kind == profileName {
		names, _ := env.SavedProfiles().Names()
		return names
	}
	if kind == subjectName && !namesPipe(o) {
		return awaitNames(func() []string { return schemas.Subjects(env, o, completionTimeout/2) })
	}
	isInCluster := takesValue["--bootstrap-server"] && (kind == topicName || kind == groupName)
	if !isInCluster || namesPipe(o) || env.ApplyProfile(spec, o) != nil {
		return nil
	}
	defaultsToLocalhost := tool == "produce" || tool == "consume" || tool == "lag"
	if defaultsToLocalhost && !o.Has("bootstrap-server", "command-config", "command-property") {
		o.Set("bootstrap-server", "localhost:9092")
	}
	return awaitNames(func() []string { return listNames(env, o, kind) })
}

// awaitNames returns the names that a shell can take, or none if list is late.
func awaitNames(list func() []string) []string {
	// Connecting takes no context, so a goroutine does it. If it is late, it ends with the process.
	found := make(chan []string, 1)
	go func() { found <- list() }()
	select {
	case names := <-found:
		// Any client can name a group, and bash inserts a candidate without quoting it.
		return slices.DeleteFunc(names, regexp.MustCompile(`[^\w.+/@%,-]`).MatchString)
	case <-time.After(completionTimeout):
		return nil
	}
}

func listNames(env *cli.Env, o *opt.Options, kind nameKind) []string {
	quiet := *env
	quiet.Err, quiet.NoWait = io.Discard, true
	file := o.ValueOr("command-config", o.ValueOr("consumer.config", o.ValueOr("producer.config", "")))
	settings, err := kclient.LoadOptionalProps(io.Discard, file)
	if err != nil || !o.Has("bootstrap-server", "broker-list") {
		return nil
	}
	client, err := kclient.ConnectAdmin(&quiet, kclient.BootstrapServers(o), settings)
	if err != nil {
		return nil
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), completionTimeout/2)
	defer cancel()
	if kind == groupName {
		groups, _ := kadm.NewClient(client).ListGroups(ctx) // Those of the brokers that answer are of use.
		return groups.Groups()
	}
	topics, _ := kadm.NewClient(client).ListTopics(ctx)
	return topics.Names()
}
