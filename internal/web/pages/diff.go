package pages

import "slices"

// maxDiffCells bounds the table of one comparison, at two bytes each.
const maxDiffCells = 2 << 20

// The changes of a line. They are classes of the style sheet.
const (
	added   = "added"
	removed = "removed"
	folded  = "folded" // stands for unchanged lines
)

// contextLines is how many unchanged lines stay visible on each side of a change.
const contextLines = 8

type sourceLine struct {
	Text   string
	Change string // empty if both versions have the line
}

func appendLines(to []sourceLine, change string, texts ...string) []sourceLine {
	for _, text := range texts {
		to = append(to, sourceLine{text, change})
	}
	return to
}

// diffLines merges two texts, with as few lines marked as possible. If the part between their first and last
// difference is too large for that, all of it counts as replaced.
func diffLines(before, after []string) (lines []sourceLine) {
	for len(before) > 0 && len(after) > 0 && before[0] == after[0] {
		lines = appendLines(lines, "", before[0])
		before, after = before[1:], after[1:]
	}
	n, m := len(before), len(after)
	for n > 0 && m > 0 && before[n-1] == after[m-1] {
		n, m = n-1, m-1
	}
	i, j := 0, 0
	if n+1 <= maxDiffCells/(m+1) {
		common := commonLengths(before[:n], after[:m])
		for i < n && j < m {
			switch {
			case before[i] == after[j]:
				lines = appendLines(lines, "", before[i])
				i, j = i+1, j+1
			case common[i+1][j] >= common[i][j+1]:
				lines = appendLines(lines, removed, before[i])
				i++
			default:
				lines = appendLines(lines, added, after[j])
				j++
			}
		}
	}
	lines = appendLines(lines, removed, before[i:n]...)
	lines = appendLines(lines, added, after[j:m]...)
	return appendLines(lines, "", after[m:]...)
}

// foldUnchanged replaces the middle of each long run of unchanged lines by their number.
func foldUnchanged(lines []sourceLine) (shown []sourceLine) {
	for len(lines) > 0 {
		n := 1
		for n < len(lines) && lines[n].Change == lines[0].Change {
			n++
		}
		run := lines[:n]
		if hidden := n - 2*contextLines; run[0].Change == "" && hidden > 1 {
			shown = append(shown, run[:contextLines]...)
			shown = appendLines(shown, folded, plural(hidden, "unchanged line"))
			run = run[n-contextLines:]
		}
		shown, lines = append(shown, run...), lines[n:]
	}
	return shown
}

// commonLengths returns, at [i][j], the length of the longest common subsequence of a[i:] and b[j:].
func commonLengths(a, b []string) [][]uint16 {
	lengths := make([][]uint16, len(a)+1)
	for i := range lengths {
		lengths[i] = make([]uint16, len(b)+1)
	}
	for i, lineOfA := range slices.Backward(a) {
		for j, lineOfB := range slices.Backward(b) {
			if lineOfA == lineOfB {
				lengths[i][j] = lengths[i+1][j+1] + 1
			} else {
				lengths[i][j] = max(lengths[i+1][j], lengths[i][j+1])
			}
		}
	}
	return lengths
}
