package tool

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestNoArgumentIsDroppedSilently(t *testing.T) {
	file := filepath.Join(t.TempDir(), "app.properties")
	if err := os.WriteFile(file, []byte("group.id=billing"), 0o600); err != nil {
		t.Fatal(err)
	}
	placeholders := strings.NewReplacer("SERVER", "--bootstrap-server="+startDefaultNode(t), "FILE", file)
	const refused = "Found multiple arguments for option "
	for _, c := range []struct {
		line, want string
		code       int
	}{
		{"topics SERVER --create --topic a b", "ignoring 1 argument", 0},
		{"topics SERVER --create --topic b --topic b --config retention.ms=1 --config segment.ms=9", "Created topic b", 0},
		{"topics SERVER --create --topic c --config retention.ms=-1 --config retention.ms=1", "retention.ms is given more than once", 0},
		{"configs SERVER --alter --topic a --topic b --add-config retention.ms=1", refused + "topic", 1},
		{"configs SERVER --alter --entity-type topics --entity-name a --entity-name b --delete-config retention.ms", "every entity type", 1},
		{"configs SERVER --alter --topic a --entity-name b --delete-config retention.ms", "every entity type", 1},
		{"configs SERVER --describe --entity-type topics --entity-name a --entity-name b", "Warning: ignoring", 0},
		{"configs SERVER --describe --topic a --topic b", "configs for topic b", 0},
		{"configs SERVER --describe --topic a --topic b --strict", refused + "topic", 1},
		{"client-metrics SERVER --describe --name x --name y", "earlier values are not used", 0},
		{"leader-election SERVER --election-type preferred --topic a --topic b --partition 0", refused + "topic", 1},
		{"delete-records SERVER --offset-json-file a --offset-json-file b", refused + "offset-json-file", 1},
		{"topics SERVER --list --command-config missing --command-config FILE", "earlier values are not used", 0},
		{"topics SERVER --create --topic d --partitions 1 --partitions 2", refused + "partitions", 1},
		{"get-offsets SERVER --topic a --topic b", "b:0:0", 0},
		{"produce a v SERVER -k x -k y", "earlier values are not used", 0},
		{"consume a SERVER -n 0 -g x --group y --strict", refused + "group", 1},
		{"console-consumer SERVER --topic a --max-messages 0 --command-config FILE", "joining the group billing", 0},
		{"client-metrics SERVER --alter --name m --metrics a --metrics b", "Altered", 0},
		{"client-metrics SERVER --describe --name m", "metrics=a,b", 0},
		{"storage version-mapping --release-version 3.8 --release-version 3.9", "only the last is used", 0},
		{"zkTxnLogToolkit FILE.1 FILE.2", "only the first is used", 1},
		{"zkTxnLogToolkit -dv FILE.1", "app.properties.1", 1},
		{"zkTxnLogToolkit -x FILE.1", "ignoring the option -x", 1},
		{"zkSnapShotToolkit FILE.1 FILE.2", "only the last is used", 2},
	} {
		args := strings.Fields("kalda " + c.line)
		for i := range args {
			args[i] = placeholders.Replace(args[i])
		}
		if out, errs, code := runKalda(t, "", args...); code != c.code || !strings.Contains(out+errs, c.want) {
			t.Errorf("%s: exit code %d, %q, %q", c.line, code, out, errs)
		}
	}
}
