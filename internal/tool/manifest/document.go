package manifest

import (
	"errors"
	"io"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"go.yaml.in/yaml/v3"

	"github.com/kalda/kalda/internal/core/desired"
	"github.com/kalda/kalda/internal/format/textfile"
)

// maxValues bounds the keys and values of all files together. An alias counts with all that it stands for, so
// a small file cannot ask for unbounded work.
const maxValues = 10_000_000

// parse returns the roots of a file's documents, without the empty ones. JSON is read as the YAML that it is.
// The documents' aliases have no cycles.
func (r *reader) parse(data []byte) (roots []*yaml.Node) {
	text, err := textfile.Decode(data)
	if err != nil {
		r.Failf(desired.Place{File: r.file}, "%v", err)
		return nil
	}
	decoder := yaml.NewDecoder(strings.NewReader(text))
	sizes := map[*yaml.Node]int{}
	for {
		var document yaml.Node
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return roots
		}
		if err != nil {
			r.failSyntax(text, err)
			return nil
		}
		if len(document.Content) == 0 || isNull(document.Content[0]) {
			continue
		}
		root := document.Content[0]
		size := expandedSize(root, sizes)
		if size > r.valuesLeft {
			r.failf(root, "the files have more than %d values when their aliases are expanded, or an alias contains itself", maxValues)
			return nil
		}
		r.valuesLeft -= size
		roots = append(roots, root)
	}
}

// expandedSize counts the nodes below n, up to one more than maxValues. sizes holds those of the anchors.
func expandedSize(n *yaml.Node, sizes map[*yaml.Node]int) int {
	const tooMany = maxValues + 1
	if n.Kind == yaml.AliasNode {
		if size, isComplete := sizes[n.Alias]; isComplete {
			return size
		}
		return tooMany // An anchor precedes its aliases, so this alias is inside its own anchor.
	}
	size := 1
	for _, child := range n.Content {
		size = min(size+expandedSize(child, sizes), tooMany)
	}
	if n.Anchor != "" {
		sizes[n] = size
	}
	return size
}

var slashComment = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?m)(^|\s)//`) })

// failSyntax reports an error of the parser, whose text is "yaml: line N: reason" or "yaml: reason".
func (r *reader) failSyntax(text string, err error) {
	place, reason := desired.Place{File: r.file}, strings.TrimPrefix(err.Error(), "yaml: ")
	if rest, hasLine := strings.CutPrefix(reason, "line "); hasLine {
		number, after, _ := strings.Cut(rest, ": ")
		place.Line, _ = strconv.Atoi(number)
		reason = after
	}
	hint := ""
	switch {
	case strings.Contains(reason, "unknown anchor"), strings.Contains(reason, "expected alphabetic or numeric"):
		hint = `; a name that begins with * needs quotes, as in "*"`
	case strings.Contains(text, "\n\t") && !strings.HasPrefix(strings.TrimSpace(text), "{"):
		hint = "; YAML is indented with spaces, and this file has tabs"
	case strings.Contains(text, "```"):
		hint = "; remove the lines with ``` around it"
	case slashComment().MatchString(text):
		hint = "; a comment begins with #, and not with //"
	case strings.Contains(text, "{{"):
		hint = "; if this is a template, render it first"
	}
	r.Failf(place, "this is not valid YAML or JSON: %s%s", reason, hint)
}
