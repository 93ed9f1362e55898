package re2

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"
	"unicode/utf8"
)

// The limits of CompileLimited.
const (
	maxBytes = 1<<15 - 1 // the longest string of Kafka's protocol

	// maxSize limits the result of programSize. A list of plain names has a size near its length.
	maxSize = 100_000
	// choiceSize is the size of an optional or repeated part, without its contents. A match may have to try
	// all such parts at each character, whereas it leaves a literal at the first difference.
	choiceSize = 20

	// The parser builds a table of kilobytes for each Unicode class. If case is ignored, it visits each
	// character of a range, which can take milliseconds. So these two are counted before parsing.
	maxUnicodeClasses = 500
	maxFoldedRanges   = 10
)

// CompileLimited is like CompileFullMatch, but refuses an expression that would take much time or memory to
// compile. It is for expressions that any client can send.
func CompileLimited(expr string) (*regexp.Regexp, error) {
	if err := checkText(expr); err != nil {
		return nil, err
	}
	parsed, err := parse(expr)
	if err != nil {
		return nil, err
	}
	if size := programSize(parsed); size > maxSize {
		return nil, fmt.Errorf("expression too large: its size with all repetitions written out is %d, and the limit is %d", size, maxSize)
	}
	return compileAnchored(expr)
}

// checkText refuses an expression that is expensive to parse. It may count too much, because it does not
// know about quotations.
func checkText(expr string) error {
	switch {
	case len(expr) > maxBytes:
		return fmt.Errorf("expression too large: it has more than %d bytes", maxBytes)
	case strings.Count(expr, `\p`)+strings.Count(expr, `\P`) > maxUnicodeClasses:
		return fmt.Errorf("expression too large: it has more than %d Unicode classes", maxUnicodeClasses)
	case mayIgnoreCase(expr) && countWideRanges(expr) > maxFoldedRanges:
		return fmt.Errorf("expression too large: it ignores case in more than %d ranges beyond ASCII", maxFoldedRanges)
	}
	return nil
}

// mayIgnoreCase reports whether expr sets the flag i anywhere.
func mayIgnoreCase(expr string) bool {
	for _, rest := range strings.Split(expr, "(?")[1:] {
		if strings.HasPrefix(strings.TrimLeft(rest, "msU"), "i") {
			return true
		}
	}
	return false
}

// countWideRanges counts the hyphens that may be followed by a character beyond ASCII.
func countWideRanges(expr string) (n int) {
	for _, rest := range strings.Split(expr, "-")[1:] {
		if strings.HasPrefix(rest, `\x{`) || rest != "" && rest[0] >= utf8.RuneSelf {
			n++
		}
	}
	return n
}

// programSize estimates the number of instructions that re compiles to, and adds choiceSize for each choice.
// It cannot overflow, because the parser refuses nested repetitions of more than 1,000 copies in all.
func programSize(re *syntax.Regexp) int {
	contents := 0
	for _, sub := range re.Sub {
		contents += programSize(sub)
	}
	switch re.Op {
	case syntax.OpLiteral:
		return len(re.Rune)
	case syntax.OpConcat:
		return contents
	case syntax.OpAlternate:
		return contents + len(re.Sub)
	case syntax.OpCapture:
		return contents + 2
	case syntax.OpStar, syntax.OpPlus, syntax.OpQuest, syntax.OpEmptyMatch:
		return contents + choiceSize
	case syntax.OpRepeat:
		if re.Max == 0 {
			return choiceSize // It compiles to an empty match.
		}
		if re.Min == re.Max {
			return re.Min * contents
		}
		return max(re.Min, re.Max, 1)*(contents+1) + choiceSize
	default:
		return 1
	}
}
