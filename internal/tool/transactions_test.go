package tool

import (
	"strings"
	"testing"

	"github.com/kalda/kalda/internal/tool/cli"
)

// The error messages are those of Apache Kafka 4.4.0's tool.
func TestTransactionRefusals(t *testing.T) {
	const b = "kafka-transactions --bootstrap-server localhost:1 "
	for _, c := range [][2]string{
		{"kafka-transactions", "kafka-transactions.sh: error: too few arguments"},
		{"kafka-transactions list", "kafka-transactions.sh: error: argument --bootstrap-server is required"},
		{b + "nope", "invalid choice: 'nope' (choose from 'list', 'describe', 'describe-producers', 'abort', "},
		{b + "describe", "error: argument --transactional-id is required"},
		{b + "describe-producers", "error: argument --partition is required"},
		{b + "abort --partition 0", "error: argument --topic is required"},
		{b + "find-hanging", "The `find-hanging` command requires either --topic or --broker-id to limit the scope"},
		{b + "find-hanging --broker-id 1 --partition 0", "The --partition argument requires --topic to be provided"},
		{b + "abort --topic t --partition 0", "The transaction to abort must be identified either with"},
		{b + "abort --topic t --partition 0 --producer-id 1", "Missing required argument --producer-epoch"},
		{b + "forceTerminateTransaction", "error: argument --transactionalId is required"},
		{"kafka-transactions --bootstrap-server x list", "Invalid url in bootstrap.servers: x"},
		{b + "--command-config / list", "Failed to load admin client properties: "},
	} {
		line, want := c[0], c[1]
		if _, errs, code := runKalda(t, "", append([]string{"kalda"}, strings.Fields(line)...)...); code != 1 ||
			!strings.Contains(errs, want) {
			t.Errorf("%s: %d %q, want %q", line, code, errs, want)
		}
	}
}

// Apache's tool prints its version for -v or --version anywhere before the sub-command, but not after it.
func TestTransactionsVersion(t *testing.T) {
	for line, want := range map[string]string{
		"-v": cli.KafkaVersion + "\n", "--bootstrap-server x:1 -v": cli.KafkaVersion + "\n", "--version list": cli.KafkaVersion + "\n",
		"-v nope": cli.KafkaVersion + "\n", "--bootstrap-server x:1 list -v": "",
	} {
		out, errs, code := runKalda(t, "", append([]string{"kafka-transactions.sh"}, strings.Fields(line)...)...)
		if out != want || (code == 0) != (want != "") {
			t.Errorf("%s: %d %q %q, want %q", line, code, out, errs, want)
		}
	}
}
