package zkcli

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/kalda/kalda/internal/format/jute"
)

// javaDateLayout is the format of java.util.Date.toString.
const javaDateLayout = "Mon Jan 02 15:04:05 MST 2006"

func writeStat(w io.Writer, s *jute.Stat) {
	date := func(ms int64) string { return time.UnixMilli(ms).Format(javaDateLayout) }
	fmt.Fprintf(w, "cZxid = 0x%x\nctime = %s\n", uint64(s.Czxid), date(s.Ctime))
	fmt.Fprintf(w, "mZxid = 0x%x\nmtime = %s\n", uint64(s.Mzxid), date(s.Mtime))
	fmt.Fprintf(w, "pZxid = 0x%x\ncversion = %d\n", uint64(s.Pzxid), s.Cversion)
	fmt.Fprintf(w, "dataVersion = %d\naclVersion = %d\n", s.Version, s.Aversion)
	fmt.Fprintf(w, "ephemeralOwner = 0x%x\n", uint64(s.EphemeralOwner))
	fmt.Fprintf(w, "dataLength = %d\nnumChildren = %d\n", s.DataLength, s.NumChildren)
}

const (
	dumpHead = "         +-------------------------------------------------+\n" +
		"         |  0  1  2  3  4  5  6  7  8  9  a  b  c  d  e  f |\n"
	dumpRule = "+--------+-------------------------------------------------+----------------+\n"
)

// writeHexDump prints bytes in the format of Netty's hex dumps, which Apache's shell uses.
func writeHexDump(w io.Writer, b []byte) {
	if len(b) == 0 {
		fmt.Fprintln(w)
		return
	}
	fmt.Fprint(w, dumpHead, dumpRule)
	for at := 0; at < len(b); at += 16 {
		row := b[at:min(at+16, len(b))]
		text := []byte(strings.Repeat(" ", 16))
		for i, c := range row {
			text[i] = c
			if c <= 0x1f || c >= 0x7f {
				text[i] = '.'
			}
		}
		fmt.Fprintf(w, "|%08x|%-49s|%s|\n", at, fmt.Sprintf(" % x", row), text)
	}
	fmt.Fprint(w, dumpRule)
}

var permLetters = []struct {
	perm   int32
	letter byte
}{
	{jute.PermCreate, 'c'},
	{jute.PermDelete, 'd'},
	{jute.PermRead, 'r'},
	{jute.PermWrite, 'w'},
	{jute.PermAdmin, 'a'},
}

func permText(perms int32) string {
	var out []byte
	for _, p := range permLetters {
		if perms&p.perm != 0 {
			out = append(out, p.letter)
		}
	}
	return string(out)
}

// parseACL parses a comma-separated list of scheme:id:perms entries. It reports malformed entries and unknown
// permissions to warnings, and skips them. If no entry remains, the ACL is empty, which is invalid.
func parseACL(warnings io.Writer, text string) []jute.ACL {
	var out []jute.ACL
	for _, word := range splitACL(text) {
		first, last := strings.IndexByte(word, ':'), strings.LastIndexByte(word, ':')
		if first < 0 || first == last {
			fmt.Fprintf(warnings, "%s does not have the form scheme:id:perm\n", word)
			continue
		}
		a := jute.ACL{ID: jute.ID{Scheme: word[:first], ID: word[first+1 : last]}}
		for _, c := range []byte(word[last+1:]) {
			known := false
			for _, p := range permLetters {
				if p.letter == c {
					a.Perms, known = a.Perms|p.perm, true
				}
			}
			if !known {
				fmt.Fprintf(warnings, "Unknown perm type: %c\n", c)
			}
		}
		out = append(out, a)
	}
	return out
}

// splitACL splits at commas, except those inside a certificate's subject, as in
// x509:CN=kafka,O=Example:cdrwa. Apache's shell splits at every comma, so it drops such an entry and sets
// only the other entries.
func splitACL(text string) (entries []string) {
	inSubject := false
	for part := range strings.SplitSeq(text, ",") {
		colons := strings.Count(part, ":")
		if inSubject && colons < 2 {
			entries[len(entries)-1] += "," + part
			inSubject = colons == 0
			continue
		}
		entries = append(entries, part)
		inSubject = colons == 1 && strings.HasPrefix(part, "x509:")
	}
	return entries
}
