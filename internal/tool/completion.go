package tool

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/daemon"
)

const completionUsage = `Usage: kalda completion bash|zsh

Prints a script that completes kalda's tools, sub-commands and flags, and topics, groups and subjects.
To load it:
  bash, in ~/.bashrc:                eval "$(kalda completion bash)"
  zsh, in ~/.zshrc after compinit:   eval "$(kalda completion zsh)"
`

// The scripts hold no list of tools or flags. They ask the kalda binary for the candidates, so they stay
// correct after an upgrade. If the binary offers none, the shell completes file names.
const (
	bashCompletion = `_kalda() {
  local word
  COMPREPLY=()
  while IFS= read -r word; do
    COMPREPLY+=("$word")
  done < <("${1/#\~\//$HOME/}" completion --words "${COMP_WORDS[@]:1:COMP_CWORD-1}" "$2" 2>/dev/null)
}
complete -o default -F _kalda kalda
`
	zshCompletion = `#compdef kalda
_kalda() {
  local -a found
  local binary=${${(Q)words[1]}/#\~\//$HOME/}
  found=(${(f)"$("$binary" completion --words "${(@Q)words[2,CURRENT-1]}" "$PREFIX" 2>/dev/null)"})
  if (( $#found )); then compadd -a found; else _files; fi
}
if [[ ${funcstack[1]-} == _kalda ]]; then _kalda "$@"; else compdef _kalda kalda; fi
`
)

// completion is `kalda completion`, which prints the completion script for a shell. The script runs `kalda
// completion --words WORD... PREFIX` to get the candidates for the word that is being typed.
func completion(env *cli.Env, args []string) int {
	switch {
	case len(args) > 1 && args[0] == "--words":
		for _, word := range completionCandidates(env, rejoinWords(args[1:len(args)-1]), args[len(args)-1]) {
			fmt.Fprintln(env.Out, word)
		}
	case slices.Equal(args, []string{"bash"}):
		fmt.Fprint(env.Out, bashCompletion)
	case slices.Equal(args, []string{"zsh"}):
		fmt.Fprint(env.Out, zshCompletion)
	case slices.Equal(args, []string{"--help"}), slices.Equal(args, []string{"-h"}):
		fmt.Fprint(env.Out, completionUsage)
	default:
		fmt.Fprint(env.Err, completionUsage)
		return env.PrintArgumentError(fmt.Sprintf("expected bash or zsh, not %q", strings.Join(args, " ")))
	}
	return 0
}

// completionCandidates returns the candidates that begin with prefix. earlier holds the words of the command
// line between "kalda" and the word that is being completed.
func completionCandidates(env *cli.Env, earlier []string, prefix string) []string {
	if len(earlier) == 0 && strings.HasPrefix(prefix, "-") {
		earlier = []string{"server"} // Flags without a tool, as in `kalda --override`, are the server's.
	}
	if len(earlier) == 0 || slices.Equal(earlier, []string{"help"}) {
		return completeTool(prefix)
	}
	if strings.HasPrefix(earlier[0], "--") {
		earlier = append([]string{"server"}, earlier...)
	}
	t := findTool(earlier[0])
	if t == nil {
		return nil
	}
	text, args := helpText(t), earlier[1:]
	words := append(subcommands(text), unlistedWords(t.Name)...)
	if i := subcommandIndex(text, args); i >= 0 {
		text, words = helpText(t, args[i]), nil
	}
	takesValue := flagsIn(text)
	if !strings.HasPrefix(prefix, "-") {
		if names := completeName(env, t.Name, args, takesValue); len(names) > 0 {
			return filterByPrefix(names, prefix)
		}
	}
	if takesValue[earlier[len(earlier)-1]] {
		return nil // The previous word is a flag, and its value comes next.
	}
	if strings.HasPrefix(prefix, "-") {
		words = slices.AppendSeq(words, maps.Keys(takesValue))
		return filterByPrefix(append(words, "--help"), prefix)
	}
	words = slices.DeleteFunc(words, func(word string) bool { return strings.HasPrefix(word, "-") })
	// Offer no second sub-command or fixed argument if the command line already has one.
	if slices.ContainsFunc(args, func(arg string) bool { return slices.Contains(words, arg) }) {
		return nil
	}
	return filterByPrefix(words, prefix)
}

// completeTool returns the tool names that begin with prefix. It tries the names without "kafka-" first, and
// the full names only if no short name matches.
func completeTool(prefix string) []string {
	var short, full []string
	for _, t := range Tools() {
		short, full = append(short, strings.TrimPrefix(t.Name, "kafka-")), append(full, t.Name)
	}
	if found := filterByPrefix(short, prefix); len(found) > 0 {
		return found
	}
	return filterByPrefix(full, prefix)
}

func filterByPrefix(words []string, prefix string) []string {
	words = slices.DeleteFunc(words, func(word string) bool { return !strings.HasPrefix(word, prefix) })
	slices.Sort(words)
	return slices.Compact(words)
}

// flagsIn returns the flags that begin the rows of a help text, and for each whether it needs a value.
// Because the flags come from the help text, completion needs no list of its own, and works for every tool
// regardless of how the tool parses its command line.
func flagsIn(text string) map[string]bool {
	row := regexp.MustCompile(`(?m)^ {0,2}(--?\w[\w.-]*(?:, ?--?\w[\w.-]*)?)( <| \w)?`)
	flags := map[string]bool{}
	for _, m := range row.FindAllStringSubmatch(text, -1) {
		for name := range strings.SplitSeq(m[1], ",") {
			flags[strings.TrimSpace(name)] = m[2] != ""
		}
	}
	return flags
}

// unlistedWords returns the flags and fixed arguments that a tool accepts, but that flagsIn and subcommands
// cannot find in its help text.
func unlistedWords(tool string) []string {
	actions := strings.ReplaceAll(strings.Trim(daemon.ZKServerActions, "{}"), "|", " ")
	return strings.Fields(map[string]string{
		"completion":             "bash zsh",
		"container":              "kafka zookeeper configure launch cub",
		"kubernetes":             "kafka zookeeper before-upgrade after-upgrade apply",
		"mirror":                 "status promote failover",
		"zkCleanup":              "--config -n",
		"zkCli":                  "--config -server -timeout -r -client-configuration -waitforconnection --strict --json",
		"zkServer":               "--config " + actions,
		"zkSnapShotToolkit":      "--config -d -json",
		"zkTxnLogToolkit":        "--config",
		"users":                  "create list grant revoke rotate delete",
		"zookeeper-server-start": "-daemon",
		"zookeeper-shell":        "-zk-tls-config-file",
	}[tool])
}
