package znode

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/format/record"
)

// scramKeys are the config keys of a user's credentials, for mechanisms 1 and 2.
var scramKeys = [...]string{"SCRAM-SHA-256", "SCRAM-SHA-512"}

// ScramMechanism returns the mechanism whose credential a user's config key holds, or 0 for any other key.
func ScramMechanism(key string) int8 { return int8(slices.Index(scramKeys[:], key) + 1) }

// EncodeScram returns the entry of a user's Config that holds the credential.
func EncodeScram(c *record.UserScramCredential) (key, value string) {
	text := base64.StdEncoding.EncodeToString
	return scramKeys[c.Mechanism-1], fmt.Sprintf("salt=%s,stored_key=%s,server_key=%s,iterations=%d",
		text(c.Salt), text(c.StoredKey), text(c.ServerKey), c.Iterations)
}

// DecodeScram reads an entry of a user's Config. The user's name is not sanitized.
func DecodeScram(user, key, value string) (*record.UserScramCredential, error) {
	f := splitFields(value, "=")
	c := &record.UserScramCredential{
		Name: user, Mechanism: ScramMechanism(key), Iterations: int32(f.positive("iterations")),
		Salt: f.bytes("salt"), StoredKey: f.bytes("stored_key"), ServerKey: f.bytes("server_key"),
	}
	if c.Mechanism == 0 {
		return nil, malformed("%q is not a SCRAM mechanism", key)
	}
	if f.invalid != "" {
		return nil, malformed("the %s credential has no valid %s", key, f.invalid)
	}
	return c, nil
}

// fields is a comma-separated list of named values, as credentials and encrypted passwords are stored.
type fields struct {
	values  map[string]string
	invalid string // the first name that was asked for and is missing or invalid
}

func splitFields(text, separator string) *fields {
	f := &fields{values: map[string]string{}}
	for field := range strings.SplitSeq(text, ",") {
		name, value, _ := strings.Cut(field, separator)
		f.values[strings.TrimSpace(name)] = strings.TrimSpace(value)
	}
	return f
}

func (f *fields) bytes(name string) []byte {
	b, err := base64.StdEncoding.DecodeString(f.values[name])
	if err != nil || len(b) == 0 {
		f.invalid = cmp.Or(f.invalid, name)
	}
	return b
}

func (f *fields) positive(name string) int {
	n, err := strconv.ParseUint(f.values[name], 10, 31)
	if err != nil || n == 0 {
		f.invalid = cmp.Or(f.invalid, name)
	}
	return int(n)
}

type tokenJSON struct {
	Version   int      `json:"version"`
	Owner     string   `json:"owner"`
	Requester string   `json:"tokenRequester,omitempty"`
	Renewers  []string `json:"renewers"`
	Issue     int64    `json:"issueTimestamp"`
	Max       int64    `json:"maxTimestamp"`
	Expiry    int64    `json:"expiryTimestamp"`
	ID        string   `json:"tokenId"`
}

// EncodeToken returns the body of TokenPath: version 1, the only one that Kafka 2.8 reads, or version 3 for
// a token that was requested for another owner (KIP-373).
func EncodeToken(t *record.DelegationToken) []byte {
	j := tokenJSON{
		Version: 1, Owner: Sanitize(t.Owner), Renewers: []string{},
		Issue: t.IssueTime, Max: t.MaxTime, Expiry: t.ExpirationTime, ID: t.TokenID,
	}
	if t.Requester != t.Owner {
		j.Version, j.Requester = 3, Sanitize(t.Requester)
	}
	for _, renewer := range t.Renewers {
		j.Renewers = append(j.Renewers, Sanitize(renewer))
	}
	return encodeJSON(j)
}

// DecodeToken reads versions 1 to 3 of TokenPath.
func DecodeToken(data []byte) (*record.DelegationToken, error) {
	var j tokenJSON
	if err := decodeJSON(data, &j); err != nil {
		return nil, err
	}
	if j.ID == "" {
		return nil, malformed("the token has no id")
	}
	principals := append([]string{j.Owner, cmp.Or(j.Requester, j.Owner)}, j.Renewers...)
	for i, sanitized := range principals {
		principal, err := Desanitize(sanitized)
		if err != nil || !strings.Contains(principal, ":") {
			return nil, malformed("%q is not a principal", sanitized)
		}
		principals[i] = principal
	}
	return &record.DelegationToken{
		Owner: principals[0], Requester: principals[1], Renewers: principals[2:],
		IssueTime: j.Issue, MaxTime: j.Max, ExpirationTime: j.Expiry, TokenID: j.ID,
	}, nil
}
