package tool

import (
	"fmt"

	"github.com/kalda/kalda/internal/tool/cli"
)

// printVersion is `kalda version`. The packaging scripts name their folders after the output of --short.
func printVersion(env *cli.Env, args []string) int {
	if len(args) > 0 && args[0] == "--short" {
		fmt.Fprintln(env.Out, cli.Version)
		return 0
	}
	fmt.Fprintln(env.Out, cli.VersionLine())
	return 0
}
