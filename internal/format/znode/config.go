package znode

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// EntityType is a kind of thing that has dynamic configs.
type EntityType string

// The entity types, by their names below ConfigPath.
const (
	Topics  EntityType = "topics"
	Clients EntityType = "clients"
	Users   EntityType = "users"
	Brokers EntityType = "brokers"
	IPs     EntityType = "ips"
)

// EntityTypes returns all entity types.
func EntityTypes() []EntityType { return []EntityType{Topics, Clients, Users, Brokers, IPs} }

// Path is the parent of the entities of this type.
func (t EntityType) Path() string { return ConfigPath + "/" + string(t) }

// DefaultName names the default entity of a type. Sanitize never returns it.
const DefaultName = "<default>"

// Entity identifies a config znode. Its names are spelled as in the path: those of users and clients are
// sanitized, and the default is DefaultName.
type Entity struct {
	Type   EntityType
	Name   string
	Client string // only for Users: not empty if the entity is one client id of that user
}

// String returns the path below ConfigPath, as notifications spell it.
func (e Entity) String() string {
	if e.Client != "" {
		return string(e.Type) + "/" + e.Name + "/clients/" + e.Client
	}
	return string(e.Type) + "/" + e.Name
}

// Path holds the entity's Config.
func (e Entity) Path() string { return ConfigPath + "/" + e.String() }

// ParseEntity is the inverse of Entity.String.
func ParseEntity(text string) (Entity, error) {
	parts := strings.Split(text, "/")
	kind := EntityType(parts[0])
	if !slices.Contains(parts, "") {
		if len(parts) == 2 && slices.Contains(EntityTypes(), kind) {
			return Entity{Type: kind, Name: parts[1]}, nil
		}
		if len(parts) == 4 && kind == Users && parts[2] == string(Clients) {
			return Entity{Type: kind, Name: parts[1], Client: parts[3]}, nil
		}
	}
	return Entity{}, malformed("%q is not a config entity", text)
}

// EntityAt is the inverse of Entity.Path. It reports false for any other path.
func EntityAt(path string) (Entity, bool) {
	rest, ok := strings.CutPrefix(path, ConfigPath+"/")
	if !ok {
		return Entity{}, false
	}
	e, err := ParseEntity(rest)
	return e, err == nil
}

// Sanitize percent-encodes a user name, client id or principal, so that it can be part of a path.
func Sanitize(name string) string {
	var b strings.Builder
	for _, c := range []byte(name) {
		switch {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', c == '.', c == '-', c == '_':
			b.WriteByte(c)
		default:
			fmt.Fprintf(&b, "%%%02X", c)
		}
	}
	return b.String()
}

// Desanitize is the inverse of Sanitize. Like Java's URLDecoder, it also reads "+" as a space.
func Desanitize(name string) (string, error) {
	parts := strings.Split(strings.ReplaceAll(name, "+", " "), "%")
	out := []byte(parts[0])
	for _, part := range parts[1:] {
		c, err := strconv.ParseUint(part[:min(2, len(part))], 16, 8)
		if err != nil || len(part) < 2 {
			return "", malformed("%q has an invalid percent escape", name)
		}
		out = append(append(out, byte(c)), part[2:]...)
	}
	return string(out), nil
}

// Config is the body of an entity's znode.
type Config map[string]string

type configJSON struct {
	Version int    `json:"version"`
	Config  Config `json:"config"`
}

// Encode writes version 1.
func (c Config) Encode() []byte { return c.EncodeInOrderOf(nil) }

// EncodeInOrderOf is like Encode, but writes the keys in the order that KeysInOrderOf returns. That order
// shows in the output of tools.
func (c Config) EncodeInOrderOf(model []byte) []byte {
	var pairs [][]byte
	for _, key := range c.KeysInOrderOf(model) {
		pairs = append(pairs, fmt.Appendf(nil, "%s:%s", encodeJSON(key), encodeJSON(c[key])))
	}
	return fmt.Appendf(nil, `{"version":1,"config":{%s}}`, bytes.Join(pairs, []byte(",")))
}

// KeysInOrderOf returns the keys in the order in which they occur, in quotes, in the text model. The keys
// that do not occur there follow, sorted.
func (c Config) KeysInOrderOf(model []byte) []string {
	position := func(key string) uint { return uint(bytes.Index(model, []byte(`"`+key+`"`))) }
	return slices.SortedFunc(maps.Keys(c), func(a, b string) int {
		return cmp.Or(cmp.Compare(position(a), position(b)), strings.Compare(a, b))
	})
}

// DecodeConfig reads an entity's znode into a map that is never nil. An empty body is an empty config: a
// user's znode has none if it is only the parent of that user's clients.
func DecodeConfig(data []byte) (Config, error) {
	if len(data) == 0 {
		return Config{}, nil
	}
	var j configJSON
	if err := decodeJSON(data, &j); err != nil {
		return nil, err
	}
	if j.Config == nil {
		return nil, malformed(`there is no "config" object`)
	}
	return j.Config, nil
}

type configChangeJSON struct {
	Version int    `json:"version"`
	Path    string `json:"entity_path"`
	Type    string `json:"entity_type,omitempty"`
	Name    string `json:"entity_name,omitempty"`
}

// EncodeConfigChange returns the notification that an entity's config has changed.
func EncodeConfigChange(e Entity) []byte {
	return encodeJSON(configChangeJSON{Version: 2, Path: e.String()})
}

// DecodeConfigChange reads versions 1 and 2 of a child of ConfigChangesPath.
func DecodeConfigChange(data []byte) (Entity, error) {
	var j configChangeJSON
	if err := decodeJSON(data, &j); err != nil {
		return Entity{}, err
	}
	if j.Version == 1 {
		return ParseEntity(j.Type + "/" + j.Name)
	}
	return ParseEntity(j.Path)
}
