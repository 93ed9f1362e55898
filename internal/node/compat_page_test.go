package node

import (
	"bufio"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/kafka/wire"
)

var updatePage = flag.Bool("update-compat-page", false, "rewrite docs/reference/compatibility.md")

// served is the versions of APIs by key, and their names.
type served map[int16]kmsg.ApiVersionsResponseApiKey

// TestCompatPage_SaysWhatIsServed compares docs/reference/compatibility.md with what the listeners' tables
// hold.
func TestCompatPage_SaysWhatIsServed(t *testing.T) {
	n, _ := started(t, embedded(t, t.TempDir()))
	defer stop(t, n)
	page := filepath.Join("..", "..", "docs", "reference", "compatibility.md")
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	prose, _, _ := strings.Cut(string(text), compatTablesStart)
	var b strings.Builder
	b.WriteString(prose)
	brokers := listenerAPIs{apache(t, "apis_broker.txt"), rows(n.broker.APITable())}
	controllers := listenerAPIs{apache(t, "apis_controller.txt"), rows(n.source.(*kraftNode).controllerTable())}
	compatTable(&b, brokers, controllers)
	if *updatePage {
		if err := os.WriteFile(page, []byte(b.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(text) != b.String() {
		t.Error("docs/reference/compatibility.md is not what the tables say: go test ./internal/node -run CompatPage -update-compat-page")
	}
}

// compatTablesStart is where the generated part of the page begins.
const compatTablesStart = "\n| key | API | brokers | controllers |\n"

func rows(t *wire.Table) served {
	out := served{}
	for _, r := range t.APIVersions() {
		out[r.ApiKey] = r
	}
	return out
}

// apache is a listener's table of Apache 4.4.0.
func apache(t *testing.T, name string) served {
	t.Helper()
	f, err := os.Open(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	out := served{}
	for s := bufio.NewScanner(f); s.Scan(); {
		if strings.HasPrefix(s.Text(), "#") {
			continue
		}
		var r kmsg.ApiVersionsResponseApiKey
		if _, err := fmt.Sscan(s.Text(), &r.ApiKey, &r.MinVersion, &r.MaxVersion); err != nil {
			t.Fatalf("%s: %q: %v", name, s.Text(), err)
		}
		out[r.ApiKey] = r
	}
	return out
}

// listenerAPIs is what Apache Kafka and Kalda serve on one kind of listener.
type listenerAPIs struct{ theirs, ours served }

// cell gives Kalda's versions of an API, and Apache's if they differ. It is empty if neither serves the API.
func (l listenerAPIs) cell(key int16) string {
	ours, theirs := versionsOf(l.ours, key), versionsOf(l.theirs, key)
	if ours != theirs {
		return fmt.Sprintf("%s (Apache: %s)", ours, theirs)
	}
	if _, ok := l.ours[key]; !ok {
		return ""
	}
	return ours
}

func compatTable(b *strings.Builder, brokers, controllers listenerAPIs) {
	all := served{}
	for _, s := range []served{brokers.theirs, brokers.ours, controllers.theirs, controllers.ours} {
		maps.Copy(all, s)
	}
	b.WriteString(compatTablesStart + "|---|---|---|---|\n")
	for _, k := range slices.Sorted(maps.Keys(all)) {
		fmt.Fprintf(b, "| %d | %s | %s | %s |\n", k, kmsg.NameForKey(k), brokers.cell(k), controllers.cell(k))
	}
}

func versionsOf(s served, key int16) string {
	r, ok := s[key]
	switch {
	case !ok:
		return "no"
	case r.MinVersion == r.MaxVersion:
		return fmt.Sprint(r.MinVersion)
	}
	return fmt.Sprintf("%d to %d", r.MinVersion, r.MaxVersion)
}
