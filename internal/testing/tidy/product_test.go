package tidy

import (
	"slices"
	"strconv"
	"strings"
)

// isForTests reports whether a package exists only for tests. The path is that of a standard package, or of
// a folder of this module.
func isForTests(pkg string) bool {
	return strings.HasSuffix(pkg, "test") ||
		anyWithin(pkg, []string{"testing", "test", "bench", "internal/testing", "internal/transport/memnet"})
}

// product returns the files that the binary and the public packages are built from.
func (r *repo) product() []*source {
	return slices.DeleteFunc(r.production(), func(s *source) bool { return isForTests(s.dir()) })
}

// checkTestCode keeps test doubles and test helpers out of the product.
func checkTestCode(r *repo) (out []complaint) {
	for _, s := range r.product() {
		for _, spec := range s.ast.Imports {
			to, _ := strconv.Unquote(spec.Path.Value)
			if isForTests(strings.TrimPrefix(to, module+"/")) {
				out = append(out, r.at(s, spec, "must not import %s, which is only for tests", to))
			}
		}
	}
	return out
}

// checkLinknames keeps the product from depending on the private symbols of the runtime or of a library.
func checkLinknames(r *repo) (out []complaint) {
	for _, s := range r.product() {
		for _, group := range s.ast.Comments {
			for _, comment := range group.List {
				if strings.HasPrefix(comment.Text, "//go:linkname") {
					out = append(out, r.at(s, comment, "go:linkname can break with any upgrade: use an exported API"))
				}
			}
		}
	}
	return out
}
