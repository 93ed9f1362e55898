package tool

import (
	"fmt"

	"github.com/kalda/kalda/internal/tool/cli"
)

func printVersion(env *cli.Env, args []string) int {
	if len(args) > 0 && args[0] == "--short" {
		fmt.Fprintln(env.Out, cli.Version)
		return 0
	}
	fmt.Fprintln(env.Out, cli.VersionLine())
	return 0
}
