// Package container is the entry point of the container image. It configures and starts a server from the
// environment variables of the apache/kafka and zookeeper images.
package container

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/kalda/kalda/internal/config/imageenv"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/serve"
)

const usage = `USAGE: kalda container [kafka|zookeeper] [NAME=value]...
Starts a server that is configured by KAFKA_* and CLUSTER_ID, or by ZOO_*, as in Apache's container images.
Without a first word it starts ZooKeeper if only ZOO_* variables are set, and Kafka otherwise.
  KALDA_FORMAT_ARGS   more arguments for formatting a new Kafka node, such as --add-scram
  KALDA_ROOT          a folder that stands for / in the image's paths, to run outside a container
`

// Run is `kalda container`.
func Run(env *cli.Env, args []string) int {
	server := ""
	for _, arg := range args {
		switch name, value, isVariable := strings.Cut(arg, "="); {
		case arg == "--help" || arg == "-h":
			fmt.Fprint(env.Out, usage)
			return 0
		case server == "" && (arg == "kafka" || arg == "zookeeper"):
			server = arg
		case !isVariable || strings.HasPrefix(name, "-") || os.Setenv(name, value) != nil:
			fmt.Fprintf(env.Err, "kalda container: unexpected argument %q\n%s", name, usage)
			return 1
		}
	}
	if err := os.Setenv(serve.ContainerVariable, "1"); err != nil {
		return fail(env, err)
	}
	vars := imageenv.Parse(os.Environ())
	if server == "zookeeper" || server == "" && len(vars.KafkaNames()) == 0 && len(vars.ZooKeeperNames()) > 0 {
		return runZooKeeper(env, vars)
	}
	return runKafka(env, vars)
}

// imagePath returns where one of the image's fixed paths is.
func imagePath(vars imageenv.Variables, path string) string {
	return filepath.Join(cmp.Or(vars["KALDA_ROOT"], "/"), path)
}

// writeFile writes a file that may hold passwords.
func writeFile(path, text string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(path+".tmp", []byte(text), 0o600); err != nil {
		return err
	}
	return os.Rename(path+".tmp", path)
}

func fail(env *cli.Env, err error) int {
	fmt.Fprintln(env.Err, "kalda container:", err)
	return 1
}
