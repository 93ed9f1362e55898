package schema

import (
	"cmp"
	"fmt"
	"io"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/format/textfile"
)

// maxFileSize bounds a configuration file, so that naming a log segment or a device by mistake is an error.
const maxFileSize = 16 << 20

// ReadFile returns the bytes of a configuration file.
func ReadFile(path string) ([]byte, error) { return ReadUpTo(path, maxFileSize) }

// ReadUpTo returns the bytes of a file, or an error if there are more than limit.
func ReadUpTo(path string, limit int) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, int64(limit)+1))
	if len(data) > limit {
		return nil, fmt.Errorf("%s: larger than the limit of %d MiB", path, limit>>20)
	}
	return data, err
}

// Clean removes a trailing comment and enclosing quotes from a value that can contain neither. It returns a
// warning if it does, because Java treats both as part of the value. Free text is not changed, but gets a
// warning if it seems to end in a comment. Paths are left to ChoosePaths.
func (k *Key) Clean(value string) (cleaned, warning string) {
	if k.IsPath() {
		return value, ""
	}
	if k.isFreeText() {
		if _, found := textfile.CutComment(value); found {
			warning = k.Name + `: "#" and the text after it are part of the value; put a comment on its own line`
		}
		return value, warning
	}
	before, _, comment := strings.Cut(value, "#")
	before = textfile.Trim(before)
	cleaned = textfile.Unquote(before)
	switch {
	case comment:
		warning = k.Name + ": ignoring the comment after the value; Apache's software needs it on its own line"
	case cleaned != before:
		warning = k.Name + ": ignoring the quotes around the value; Apache's software does not accept them"
	}
	return cleaned, warning
}

// IsPath reports whether a key's value is a path or a list of paths.
func (k *Key) IsPath() bool { return k.Valid == "path" || k.Valid == "path+" }

func (k *Key) isFreeText() bool {
	isFreeString := k.Type == Str && (k.Valid == "" || k.Valid == "nonempty")
	isRuleList := k.Type == List && strings.HasSuffix(k.Name, ".rules")
	return k.Type == Password || isFreeString || isRuleList
}

// ChoosePaths decides which paths a setting names. A value with a trailing comment, quotes or non-ASCII
// characters can be interpreted in several ways, called readings, and a server may have stored data under any
// of them. ChoosePaths returns the most natural reading that includes every path that holds data, or an error
// if no reading does.
func (k *Key) ChoosePaths(
	p textfile.Property, holdsData func(path string) bool,
) (value, warning string, err error) {
	readings := k.pathReadings(p)
	if len(readings) == 1 {
		return strings.Join(readings[0], ","), "", nil
	}
	var withData []string
	for _, path := range slices.Concat(readings...) {
		if path != "" && !includesFile(withData, path) && holdsData(path) {
			withData = append(withData, path)
		}
	}
	const ambiguous = " is ambiguous because of a comment, quotes, its encoding or a config provider"
	for _, paths := range readings {
		if slices.ContainsFunc(withData, func(path string) bool { return !includesFile(paths, path) }) {
			continue
		}
		value = strings.Join(paths, ",")
		warning = fmt.Sprintf("%s%s; using %q", k.Name, ambiguous, value)
		if len(withData) > 0 {
			warning += ", which holds data"
		}
		return value, warning + ". To make Apache's software use the same path, write " + k.Name + "=" + textfile.Escape(value),
			nil
	}
	return "", "", fmt.Errorf("%s%s, and each of %q holds data; move away the directory that should not be used",
		k.Name, ambiguous, withData)
}

// pathReadings returns the distinct readings of a value, the most natural one first.
func (k *Key) pathReadings(p textfile.Property) [][]string {
	split := func(s string) []string {
		if k.Type == List {
			return ParseList(s)
		}
		return []string{s}
	}
	var readings [][]string
	for _, text := range []string{p.Value, cmp.Or(p.Alternate, p.Value)} {
		literal := strings.TrimFunc(text, isJavaSpace)
		uncommented, _ := textfile.CutComment(textfile.Trim(text))
		if strings.HasPrefix(literal, "# ") { // a comment after an empty value
			uncommented = ""
		}
		if inner := textfile.Unquote(literal); inner != literal {
			uncommented = inner
		}
		natural := split(textfile.Unquote(uncommented))
		for i := range natural {
			natural[i] = textfile.Unquote(textfile.Trim(natural[i]))
		}
		for _, paths := range [][]string{natural, split(uncommented), split(literal)} {
			if !slices.ContainsFunc(readings, func(r []string) bool { return slices.Equal(r, paths) }) {
				readings = append(readings, paths)
			}
		}
	}
	return readings
}

func includesFile(paths []string, path string) bool {
	return slices.ContainsFunc(paths, func(other string) bool { return SameFile(other, path) })
}

// SameFile reports whether two paths are equal or lead to the same file.
func SameFile(a, b string) bool {
	if a == b {
		return true
	}
	x, errA := os.Stat(a)
	y, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(x, y)
}

// NormalizeHost rewrites the address forms that Java accepts and Go does not: IPv6 in brackets, and IPv4 with
// leading zeros, which are still decimal, or with fewer than four parts, as in "127.1" and "0".
func NormalizeHost(host string) string {
	if strings.HasPrefix(host, "[") && strings.HasSuffix(host, "]") && len(host) > 2 {
		return host[1 : len(host)-1]
	}
	parts := strings.Split(host, ".")
	if len(parts) > 4 {
		return host
	}
	var ip uint64
	for i, part := range parts {
		bits := 8
		if i == len(parts)-1 {
			bits = 32 - 8*i // the last part fills the remaining bytes
		}
		n, err := strconv.ParseUint(part, 10, bits)
		if err != nil {
			return host
		}
		ip = ip<<bits | n
	}
	return netip.AddrFrom4([4]byte{byte(ip >> 24), byte(ip >> 16), byte(ip >> 8), byte(ip)}).String()
}
