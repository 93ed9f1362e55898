package tidy

import (
	"fmt"
	"go/doc"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const packagesPage = "docs/dev/packages.md"

const packagesIntroduction = `# Packages

<!-- go test ./internal/testing/tidy -update writes this page. Change a package's comment instead. -->

Each row is the first sentence of a package's comment, which ` + "`go doc`" + ` prints in full. The folders stand
in the order of their [layers](../../ARCHITECTURE.md#layout), from the highest to the lowest.
`

func testPackagesPage(t *testing.T, r *repo) {
	want := renderPackages(r)
	if *update {
		if err := os.WriteFile(filepath.Join(moduleRoot(t), packagesPage), []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if page := r.index[packagesPage]; page == nil || page.text != want {
		t.Errorf("%s differs from the packages' comments; run go test ./internal/testing/tidy -update", packagesPage)
	}
}

// renderPackages returns a table for each top folder, with a row for each of its packages.
func renderPackages(r *repo) string {
	summaries := packageSummaries(r)
	dirs := slices.Sorted(maps.Keys(summaries))
	var page strings.Builder
	page.WriteString(packagesIntroduction)
	for _, folder := range slices.Concat(layers...) {
		heading := fmt.Sprintf("\n## %s\n\n| package | what it does |\n|---|---|\n", folder)
		for _, dir := range dirs {
			if !within(dir, folder) {
				continue
			}
			name := strings.TrimPrefix(dir, "internal/")
			fmt.Fprintf(&page, "%s| [%s](../../%s) | %s |\n", heading, name, dir, summaries[dir])
			heading = ""
		}
	}
	return page.String()
}

// packageSummaries returns, by folder, the first sentence of each package's comment, without "Package NAME".
func packageSummaries(r *repo) map[string]string {
	escape := strings.NewReplacer("|", `\|`, "*", `\*`, "_", `\_`, "<", `\<`)
	summaries := map[string]string{}
	for _, s := range r.production() {
		words := strings.SplitN(new(doc.Package).Synopsis(s.ast.Doc.Text()), " ", 3)
		if len(words) == 3 && slices.Contains([]string{"Package", "Command"}, words[0]) {
			summaries[s.dir()] = escape.Replace(words[2])
		}
	}
	return summaries
}

func TestPackagesPageHasFirstSentencesInTheOrderOfLayers(t *testing.T) {
	r := newRepo()
	for name, text := range map[string]string{
		"internal/core/a/doc.go": "// Package a reads __x | y\n// files. It has more to say.\npackage a\n",
		"internal/core/a/a.go":   "// This file is about something else.\npackage a\n",
		"cmd/b/main.go":          "// Command b runs.\npackage main\n",
	} {
		if err := r.add(name, text); err != nil {
			t.Fatal(err)
		}
	}
	const header = "\n\n| package | what it does |\n|---|---|\n"
	want := packagesIntroduction +
		"\n## cmd" + header + "| [cmd/b](../../cmd/b) | runs. |\n" +
		"\n## internal/core" + header + `| [core/a](../../internal/core/a) | reads \_\_x \| y files. |` + "\n"
	if got := renderPackages(r); got != want {
		t.Errorf("renderPackages() = %q; want %q", got, want)
	}
}
