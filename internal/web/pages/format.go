package pages

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"html/template"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/jute"
	"github.com/kalda/kalda/internal/query/schemaquery"
)

// unknown is shown in place of a negative number.
const unknown = "–"

// How many bytes are shown.
const (
	maxName    = 300
	maxPreview = 512      // of a value in a list
	maxValue   = 64 << 10 // of a value on its own page
)

func templateFuncs() template.FuncMap {
	return template.FuncMap{
		"text": displayName, "number": formatNumber, "bytes": formatBytes, "age": formatAge, "time": formatTime,
		"count":    func(n int) string { return formatNumber(int64(n)) },
		"zxid":     func(z jute.Zxid) string { return fmt.Sprintf("%#x", uint64(z)) },
		"instant":  func(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339Nano) },
		"language": schemaquery.Language,
		"rate":     countScale.perSecond,
		"byteRate": byteScale.perSecond,
		"message":  message,
		"readable": readableSetting,
		"plural":   plural,
		"sentence": sentence,
		"advice":   layOutAdvice,
		"contains": slices.Contains[[]meta.NodeID],
	}
}

// sentence makes a finding's text printable, and gives it a capital and a full stop.
func sentence(s string) string {
	if len(s) > maxValue {
		s = cutAtRune(s, maxValue)
	}
	first, size := utf8.DecodeRuneInString(s)
	return escapeInvisible(string(unicode.ToUpper(first))+strings.TrimSuffix(s[size:], ".")+".", "")
}

// message is displayName for the text of an error, which may be longer than a name.
func message(s string) string { return escapeInvisible(cutAtRune(s, 4*maxPreview), "") }

// displayName shortens a name, and spells out what a browser would hide or let reorder the text around it.
func displayName(s string) string {
	if len(s) > maxName {
		return escapeInvisible(cutAtRune(s, maxName), "") + "…"
	}
	return escapeInvisible(s, "")
}

// cutAtRune returns at most limit bytes, without splitting a character.
func cutAtRune[T string | []byte](s T, limit int) T {
	if len(s) <= limit {
		return s
	}
	for end := limit; end > max(0, limit-utf8.UTFMax); end-- {
		if utf8.RuneStart(s[end]) {
			return s[:end]
		}
	}
	return s[:limit]
}

func escapeInvisible(s, keep string) string {
	const joiners = "\u200c\u200d" // Emoji and several scripts need them.
	var out strings.Builder
	for len(s) > 0 {
		r, size := utf8.DecodeRuneInString(s)
		invalid := r == utf8.RuneError && size == 1
		if !invalid && (unicode.IsGraphic(r) || strings.ContainsRune(keep+joiners, r)) {
			out.WriteString(s[:size])
		} else {
			out.WriteString(strings.Trim(strconv.QuoteToASCII(s[:size]), `"`))
		}
		s = s[size:]
	}
	return out.String()
}

// value is the beginning of a key, a value or a znode's data.
type value struct {
	Text         string // with escapes for what is not printable, or in hex if nothing is readable
	Dump         string // of a binary value on its own page
	Size, Shown  int64
	Null, Binary bool
	Indented     bool
	Schema       schemaquery.Ref // with which it was decoded, if any
	Problem      string          // why it was not decoded
}

func preview(data []byte, limit int) value {
	const whitespace = "\t\n\r"
	shown := string(cutAtRune(data, limit))
	v := value{Size: int64(len(data)), Shown: int64(len(shown)), Null: data == nil}
	v.Binary = !utf8.ValidString(shown) ||
		strings.ContainsFunc(shown, func(r rune) bool { return r < ' ' && !strings.ContainsRune(whitespace, r) })
	switch {
	case !v.Binary:
		v.Text = escapeInvisible(shown, whitespace)
	case hasReadablePart(shown):
		v.Text = escapeInvisible(shown, "")
	case limit <= maxPreview:
		v.Shown = min(v.Size, int64(limit/8))
		v.Text = fmt.Sprintf("% x", data[:v.Shown])
	default:
		v.Shown = min(v.Size, int64(limit/4))
	}
	if v.Binary && limit > maxPreview {
		v.Dump = hex.Dump(data[:min(len(data), limit/4)])
	}
	return v
}

// hasReadablePart reports whether binary data has three bytes of letters or digits in a row, or five
// printable characters. Binary numbers seldom do.
func hasReadablePart(data string) bool {
	word, run := 0, 0
	for _, r := range data {
		switch {
		case r == utf8.RuneError || !unicode.IsGraphic(r):
			word, run = 0, 0
		case unicode.IsLetter(r) || unicode.IsDigit(r):
			word, run = word+utf8.RuneLen(r), run+1
		default:
			word, run = 0, run+1
		}
		if word >= 3 || run >= 5 {
			return true
		}
	}
	return false
}

// maxIndentDepth bounds the indented text, which grows with the square of the depth.
const maxIndentDepth = 16

// indentJSON reformats a value that is shown whole and is a JSON object or array. Only white space changes.
func (v *value) indentJSON(data []byte) {
	if v.Binary || v.Shown < v.Size {
		return
	}
	var out bytes.Buffer
	depth := jsonDepth(data)
	if depth > 0 && depth <= maxIndentDepth && json.Indent(&out, data, "", "  ") == nil {
		v.Text, v.Indented = escapeInvisible(out.String(), "\n"), true
	}
}

// jsonDepth returns how deeply objects and arrays nest, if data is valid JSON.
func jsonDepth(data []byte) (deepest int) {
	for i, depth, inString := 0, 0, false; i < len(data); i++ {
		switch c := data[i]; {
		case c == '\\':
			i++
		case c == '"':
			inString = !inString
		case inString:
		case c == '{' || c == '[':
			depth++
			deepest = max(deepest, depth)
		case c == '}' || c == ']':
			depth--
		}
	}
	return deepest
}

func formatNumber(n int64) string {
	if n < 0 {
		return unknown
	}
	digits := strconv.FormatInt(n, 10)
	for at := len(digits) - 3; at > 0; at -= 3 {
		digits = digits[:at] + "," + digits[at:]
	}
	return digits
}

func plural(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return formatNumber(int64(n)) + " " + noun
}

// scale is a family of units.
type scale struct {
	base  float64
	units []string
}

var (
	byteScale  = scale{1024, []string{" B", " KiB", " MiB", " GiB", " TiB", " PiB"}}
	countScale = scale{1000, []string{"", "k", "M", "G"}}
)

func (s scale) format(v float64) string {
	unit, decimals := 0, 1
	for ; v >= s.base && unit < len(s.units)-1; unit++ {
		v /= s.base
	}
	if v >= 100 {
		decimals = 0
	}
	return strings.TrimSuffix(strconv.FormatFloat(v, 'f', decimals, 64), ".0") + s.units[unit]
}

func formatBytes(n int64) string {
	if n < 0 {
		return unknown
	}
	return byteScale.format(float64(n))
}

func formatAge(d time.Duration) string {
	switch s := int64(d / time.Second); {
	case d < 0:
		return unknown
	case s < 10:
		return countScale.format(d.Seconds()) + " s"
	case s < 120:
		return fmt.Sprintf("%d s", s)
	case s < 3600:
		return strings.TrimSuffix(fmt.Sprintf("%d min %d s", s/60, s%60), " 0 s")
	case s < 86400:
		return fmt.Sprintf("%d h %d min", s/3600, s/60%60)
	default:
		return fmt.Sprintf("%d d %d h", s/86400, s/3600%24)
	}
}

func formatTime(ms int64) string {
	if ms <= 0 {
		return unknown
	}
	return time.UnixMilli(ms).UTC().Format("2006-01-02 15:04:05.000")
}
