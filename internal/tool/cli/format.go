package cli

import (
	"encoding/base64"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
)

// Sorted sorts p in place, in ascending order, and returns it.
func Sorted(p []int32) []int32 {
	slices.Sort(p)
	return p
}

// JoinIDs joins the ids with commas.
func JoinIDs(ids []int32) string {
	words := make([]string, len(ids))
	for i, id := range ids {
		words[i] = strconv.Itoa(int(id))
	}
	return strings.Join(words, ",")
}

// ParseUUID parses a UUID in Kafka's format, 22 characters of URL-safe Base64. Its error messages are those
// of Apache's tools.
func ParseUUID(text string) (id [16]byte, err error) {
	raw, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(text, "="))
	if err != nil && len(raw) == 0 {
		return id, fmt.Errorf("Illegal base64 character in `%s`", text)
	}
	if len(text) > 24 {
		return id, fmt.Errorf("Input string with prefix `%s` is too long to be decoded as a base64 UUID", text[:24])
	}
	if len(raw) != len(id) {
		return id, fmt.Errorf("Input string `%s` decoded as %d bytes, which is not equal to the expected 16 bytes of a base64-encoded UUID", text, len(raw))
	}
	return [16]byte(raw), nil
}

// FormatUUID formats a UUID as Kafka does, in URL-safe Base64.
func FormatUUID(id [16]byte) string { return base64.RawURLEncoding.EncodeToString(id[:]) }

// WarnZooKeeperRefused returns a callback for zkclient.Config.OnRefused, which writes a warning to w that the
// servers refused the connection.
func WarnZooKeeperRefused(w io.Writer) func(servers []string) {
	return func(servers []string) {
		fmt.Fprintf(w, "WARN Connection to ZooKeeper (%s) could not be established: connection refused.\n",
			strings.Join(servers, ","))
	}
}
