package zoocfg

import (
	"fmt"
	"strings"

	"github.com/kalda/kalda/internal/config/schema"
)

// sections are the parts of docs/zoo-configuration.md.
var sections = [...]struct {
	title string
	table *[]schema.Key
}{
	{"Server", &basicKeys},
	{"Tree and disk", &dataKeys},
	{"Clients and requests", &clientKeys},
	{"Commands and metrics", &adminKeys},
	{"Ensemble", &ensembleKeys},
	{"Security", &securityKeys},
	{"TLS", &tlsKeys},
}

const intro = `# ZooKeeper configuration

<!-- Made from the table by "go test ./internal/config/zoocfg -update". Change it there. -->

Kalda reads Apache ZooKeeper's ` + "`zoo.cfg`" + `: all keys of 3.9 are known, with its types and defaults.
The column *act* says what a key does in this release:

- **yes**: it acts.
- **later**: it is checked, and has no effect yet. Setting it to anything but its default is warned about,
  once, at the start.
- **none**: there is nothing to tune here; the text says why. The same warning.

` + "`-Dzookeeper.<key>=<value>` in `SERVER_JVMFLAGS` or `JVMFLAGS`" + ` sets a key too, where the file
doesn't. A few have no ` + "`zookeeper.`" + ` before them (` + "`-Djute.maxbuffer=…`" + `): these are
taken from the file as well here, though Apache ZooKeeper doesn't. Other flags for Java are left alone.

An unknown key is warned about, with the nearest known name. A value that can't be is an error that names
file, line, key, value and reason. Where Apache ZooKeeper starts with such a value, Kalda warns and uses its
equivalent. [Input files](input-files.md) has those rules, and describes encodings, comments and java.env.

The ensemble's lines are ` + "`server.N`, `group.N` and `weight.N`" + `; ` + "`superUser.N`" + ` and
` + "`authProvider.N`" + ` may be set for any N.
`

// Markdown renders docs/zoo-configuration.md.
func Markdown() string {
	var b strings.Builder
	b.WriteString(intro)
	for _, s := range sections {
		fmt.Fprintf(&b, "\n## %s\n\n", s.title)
		b.WriteString("| key | type | default | range | act | what it does |\n|---|---|---|---|---|---|\n")
		for i := range *s.table {
			k := &(*s.table)[i]
			fmt.Fprintf(&b, "| `%s` | %s | %s | %s | %s | %s |\n", k.Name, strings.ToLower(k.Type.String()),
				k.DefaultCell(), k.RangeCell(), k.ActCell(), strings.ReplaceAll(k.Doc, "|", `\|`))
		}
	}
	return b.String()
}
