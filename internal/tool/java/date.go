package java

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// DateFormat is a parsed pattern of Java's SimpleDateFormat.
type DateFormat []datePart

// datePart is either a run of one pattern letter or literal text.
type datePart struct {
	letter byte // 0 for literal text
	count  int  // how often the letter is repeated
	text   string
}

// ParseDateFormat parses a pattern of SimpleDateFormat. It rejects the pattern letters G, Y, L, w, W and F,
// which Java accepts.
func ParseDateFormat(pattern string) (DateFormat, error) {
	var f DateFormat
	literal := func(s string) { f = append(f, datePart{text: s}) }
	quoted := false
	for i := 0; i < len(pattern); {
		c := pattern[i]
		switch {
		case strings.HasPrefix(pattern[i:], "''"):
			literal("'")
			i += 2
		case c == '\'':
			quoted = !quoted
			i++
		case !quoted && isLetter(c):
			n := 1
			for i+n < len(pattern) && pattern[i+n] == c {
				n++
			}
			if !strings.ContainsRune("yMdHhmsSaEDkKzZXu", rune(c)) {
				return nil, fmt.Errorf("Illegal pattern character '%c'", c)
			}
			f = append(f, datePart{letter: c, count: n})
			i += n
		default:
			literal(pattern[i : i+1])
			i++
		}
	}
	if quoted {
		return nil, fmt.Errorf("Unterminated quote")
	}
	return f, nil
}

// isLetter reports whether c is an ASCII letter.
func isLetter(c byte) bool { return ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z') }

// Format formats t according to the pattern.
func (f DateFormat) Format(t time.Time) string {
	var b strings.Builder
	for _, p := range f {
		b.WriteString(p.format(t))
	}
	return b.String()
}

func (p datePart) format(t time.Time) string {
	number := func(v int) string { return fmt.Sprintf("%0*d", p.count, v) }
	switch p.letter {
	case 0:
		return p.text
	case 'y':
		if p.count == 2 {
			return t.Format("06")
		}
		return number(t.Year())
	case 'M':
		return p.month(t)
	case 'd':
		return number(t.Day())
	case 'D':
		return number(t.YearDay())
	case 'H':
		return number(t.Hour())
	case 'k':
		return number((t.Hour()+23)%24 + 1)
	case 'K':
		return number(t.Hour() % 12)
	case 'h':
		return number((t.Hour()+11)%12 + 1)
	case 'm':
		return number(t.Minute())
	case 's':
		return number(t.Second())
	case 'S':
		return number(t.Nanosecond() / 1e6)
	case 'a':
		return t.Format("PM")
	case 'u':
		return strconv.Itoa((int(t.Weekday())+6)%7 + 1)
	case 'E':
		return p.longOrShort(t, "Monday", "Mon")
	case 'z':
		return t.Format("MST")
	case 'X':
		return t.Format("Z07:00")
	}
	return t.Format("-0700")
}

func (p datePart) month(t time.Time) string {
	if p.count >= 3 {
		return p.longOrShort(t, "January", "Jan")
	}
	return fmt.Sprintf("%0*d", p.count, int(t.Month()))
}

func (p datePart) longOrShort(t time.Time, long, short string) string {
	if p.count >= 4 {
		return t.Format(long)
	}
	return t.Format(short)
}
