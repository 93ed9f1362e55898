package tidy

import (
	"path"
	"regexp"
	"strings"
)

var (
	pageName     = regexp.MustCompile(`[\w./:-]*\w\.md\b`)
	commentStart = regexp.MustCompile(`(^|\s)(#|//|/?\*+)\s`)
)

// checkCitations requires that a Markdown file named in a comment exists, relative to the comment's folder or
// to the root.
func checkCitations(r *repo) (out []complaint) {
	for _, s := range r.files {
		if path.Ext(s.path) == ".md" || !strings.Contains(s.text, ".md") {
			continue
		}
		for line, text := range r.comments(s) {
			for _, name := range pageName.FindAllString(text, -1) {
				if !strings.Contains(name, "://") && r.index[name] == nil && r.index[path.Join(s.dir(), name)] == nil {
					out = append(out, complaint{s.path, line, "cites the missing file " + name + ": give the fact or the KIP"})
				}
			}
		}
	}
	return sorted(out)
}

// comments returns a file's comments by line. Outside Go files, they are recognized by their usual markers.
func (r *repo) comments(s *source) map[int]string {
	found := map[int]string{}
	if s.ast != nil {
		for _, group := range s.ast.Comments {
			for _, c := range group.List {
				found[r.fset.Position(c.Pos()).Line] += c.Text
			}
		}
		return found
	}
	for i, line := range strings.Split(s.text, "\n") {
		if at := commentStart.FindStringIndex(line); at != nil {
			found[i+1] = line[at[1]:]
		}
	}
	return found
}
