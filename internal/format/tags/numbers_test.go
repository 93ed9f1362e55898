package tags

import (
	"go/ast"
	"go/parser"
	"go/token"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The test reads the source, so that it cannot miss a new tag.
func TestNoMessageHasATagTwice(t *testing.T) {
	file, err := parser.ParseFile(token.NewFileSet(), "numbers.go", nil, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	byMessage := map[string]map[uint64]string{"__remote_log_metadata": {}, "__share_group_state": {}}
	for key := range int16(kmsg.MaxKey + 1) {
		byMessage[kmsg.NameForKey(key)] = map[uint64]string{}
	}
	for node := range ast.Preorder(file) {
		spec, ok := node.(*ast.ValueSpec)
		if !ok {
			continue
		}
		name := spec.Names[0].Name
		number, err := strconv.ParseUint(spec.Values[0].(*ast.BasicLit).Value, 0, 32)
		if err != nil {
			t.Fatal(err)
		}
		for message := range strings.SplitSeq(strings.TrimSpace(spec.Comment.Text()), ", ") {
			taken := byMessage[message]
			if taken == nil {
				t.Fatalf("the comment after %s must name its messages, but has %q", name, message)
			}
			if other := taken[number]; other != "" {
				t.Errorf("%s and %s are both %#x in %s", other, name, number, message)
			}
			taken[number] = name
		}
	}
	if byMessage["Fetch"][Span] != "Span" {
		t.Errorf("the table was not read: Fetch has %v", byMessage["Fetch"])
	}
}
