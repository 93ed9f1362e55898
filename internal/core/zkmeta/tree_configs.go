package zkmeta

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/record"
	"github.com/kalda/kalda/internal/format/znode"
)

// EntityRecords returns the records that make the image agree with an entity's config znode; a nil config
// stands for a deleted znode. A key with a malformed value counts as absent, and the error names it; the
// records for the other keys are returned all the same.
func EntityRecords(img *meta.Image, e znode.Entity, config znode.Config) ([]record.Metadata, error) {
	convert, err := entryConverter(e)
	if err != nil {
		return nil, err
	}
	old := EntityConfig(img, e)
	var recs []record.Metadata
	var errs []error
	for _, key := range slices.Sorted(maps.Keys(config)) {
		if was, had := old[key]; !had || was != config[key] {
			m, err := convert(key, new(config[key]))
			if err != nil {
				errs = append(errs, err)
				continue
			}
			recs = append(recs, m)
		}
		delete(old, key)
	}
	for _, key := range slices.Sorted(maps.Keys(old)) {
		m, _ := convert(key, nil) // A removal has no value that could be malformed.
		recs = append(recs, m)
	}
	return recs, errors.Join(errs...)
}

// entryConverter returns the function that turns one key of the entity into a record. A nil value removes it.
func entryConverter(e znode.Entity) (func(key string, value *string) (record.Metadata, error), error) {
	if resource, ok := configResourceOf(e); ok {
		return func(key string, value *string) (record.Metadata, error) {
			kind := int8(resource.Kind)
			return &record.Config{ResourceType: kind, ResourceName: resource.Name, Name: key, Value: value}, nil
		}, nil
	}
	parts, err := quotaParts(e)
	return func(key string, value *string) (record.Metadata, error) {
		mechanism := znode.ScramMechanism(key)
		switch {
		case mechanism == 0:
			return quotaRecord(parts, key, value)
		case e.Type != znode.Users || e.Client != "" || e.Name == znode.DefaultName:
			return nil, fmt.Errorf("%w: only a named user can have a %s credential", znode.ErrMalformed, key)
		case value == nil:
			return &record.RemoveUserScram{Name: *parts[0].Name, Mechanism: mechanism}, nil
		}
		return znode.DecodeScram(*parts[0].Name, key, *value)
	}, err
}

func quotaRecord(parts []record.QuotaEntity, key string, value *string) (record.Metadata, error) {
	if value == nil {
		return &record.ClientQuota{Entity: parts, Name: key, Remove: true}, nil
	}
	limit, err := strconv.ParseFloat(strings.TrimSpace(*value), 64)
	if err != nil || math.IsNaN(limit) || math.IsInf(limit, 0) {
		return nil, fmt.Errorf("%w: quota %s is not a number", znode.ErrMalformed, key)
	}
	return &record.ClientQuota{Entity: parts, Name: key, Value: limit}, nil
}

func configResourceOf(e znode.Entity) (meta.ConfigResource, bool) {
	switch {
	case e.Type == znode.Topics:
		return meta.ConfigResource{Kind: meta.ConfigTopic, Name: e.Name}, true
	case e.Type == znode.Brokers && e.Name == znode.DefaultName:
		return meta.ConfigResource{Kind: meta.ConfigBroker}, true
	}
	return meta.ConfigResource{Kind: meta.ConfigBroker, Name: e.Name}, e.Type == znode.Brokers
}

// quotaParts is the inverse of QuotaEntity. The parts are ordered by type, as the planner orders them.
func quotaParts(e znode.Entity) ([]record.QuotaEntity, error) {
	var parts []record.QuotaEntity
	var errs []error
	add := func(kind, name string) {
		part := record.QuotaEntity{Type: kind}
		if name != znode.DefaultName {
			plain, err := znode.Desanitize(name)
			part.Name, errs = &plain, append(errs, err)
		}
		parts = append(parts, part)
	}
	if e.Client != "" {
		add(meta.QuotaClient, e.Client)
	}
	switch e.Type {
	case znode.Users:
		add(meta.QuotaUser, e.Name)
	case znode.IPs:
		add(meta.QuotaIP, e.Name)
	default:
		add(meta.QuotaClient, e.Name)
	}
	return parts, errors.Join(errs...)
}

// ConfigEntity returns the entity that holds the configs of a topic or broker. It reports false for the
// kinds of resources that ZooKeeper mode does not have.
func ConfigEntity(r meta.ConfigResource) (znode.Entity, bool) {
	switch {
	case r.Kind == meta.ConfigTopic:
		return znode.Entity{Type: znode.Topics, Name: r.Name}, true
	case r.Kind == meta.ConfigBroker && r.Name == "":
		return znode.Entity{Type: znode.Brokers, Name: znode.DefaultName}, true
	}
	return znode.Entity{Type: znode.Brokers, Name: r.Name}, r.Kind == meta.ConfigBroker
}

// UserEntity returns the entity that holds a user's SCRAM credentials.
func UserEntity(user string) znode.Entity {
	return znode.Entity{Type: znode.Users, Name: znode.Sanitize(user)}
}

// QuotaEntity returns the entity that holds a client quota. It reports false for an empty name, which a path
// cannot express, and for a combination of parts that has no quotas.
func QuotaEntity(parts []record.QuotaEntity) (znode.Entity, bool) {
	names := map[string]string{}
	for _, part := range parts {
		switch {
		case part.Name == nil:
			names[part.Type] = znode.DefaultName
		case part.Type == meta.QuotaIP:
			names[part.Type] = *part.Name
		default:
			names[part.Type] = znode.Sanitize(*part.Name)
		}
	}
	user, client, ip := names[meta.QuotaUser], names[meta.QuotaClient], names[meta.QuotaIP]
	switch {
	case user != "" && client != "":
		return znode.Entity{Type: znode.Users, Name: user, Client: client}, len(names) == 2
	case user != "":
		return znode.Entity{Type: znode.Users, Name: user}, len(names) == 1
	case client != "":
		return znode.Entity{Type: znode.Clients, Name: client}, len(names) == 1
	}
	return znode.Entity{Type: znode.IPs, Name: ip}, len(names) == 1 && ip != "" && !strings.Contains(ip, "/")
}

// EntityConfig returns the body of an entity's znode according to the image, in a new map.
func EntityConfig(img *meta.Image, e znode.Entity) znode.Config {
	config := znode.Config{}
	if resource, ok := configResourceOf(e); ok {
		maps.Copy(config, img.Config(resource.Kind, resource.Name))
		return config
	}
	parts, err := quotaParts(e)
	if err != nil {
		return config
	}
	for q := range img.Quotas() {
		if sameQuotaParts(q.Entity, parts) {
			config[q.Name] = formatQuota(q)
		}
	}
	if user := parts[0]; user.Type == meta.QuotaUser && user.Name != nil {
		for _, mechanism := range []int8{1, 2} {
			if credential := img.ScramCredential(*user.Name, mechanism); credential != nil {
				key, value := znode.EncodeScram(credential)
				config[key] = value
			}
		}
	}
	return config
}

func sameQuotaParts(a, b []record.QuotaEntity) bool {
	for _, x := range a {
		if !slices.ContainsFunc(b, func(y record.QuotaEntity) bool {
			return x.Type == y.Type && (x.Name == nil) == (y.Name == nil) && (x.Name == nil || *x.Name == *y.Name)
		}) {
			return false
		}
	}
	return len(a) == len(b)
}

// formatQuota writes byte and connection rates as integers, because Apache's brokers parse them as such.
func formatQuota(q *record.ClientQuota) string {
	switch {
	case !strings.HasSuffix(q.Name, "_byte_rate") && q.Name != "connection_creation_rate":
		return strconv.FormatFloat(q.Value, 'f', -1, 64)
	case q.Value >= math.MaxInt64:
		return strconv.FormatInt(math.MaxInt64, 10)
	}
	return strconv.FormatFloat(q.Value, 'f', 0, 64)
}

// allConfigs returns every config znode of the image. Each topic has one, even if it is empty.
func allConfigs(img *meta.Image) map[znode.Entity]znode.Config {
	all := map[znode.Entity]znode.Config{}
	set := func(e znode.Entity, key, value string) {
		if all[e] == nil {
			all[e] = znode.Config{}
		}
		all[e][key] = value
	}
	for t := range img.Topics() {
		all[znode.Entity{Type: znode.Topics, Name: t.Name}] = nil
	}
	for resource, values := range img.Configs() {
		if e, ok := ConfigEntity(resource); ok {
			all[e] = values
		}
	}
	for q := range img.Quotas() {
		if e, ok := QuotaEntity(q.Entity); ok {
			set(e, q.Name, formatQuota(q))
		}
	}
	for credential := range img.ScramCredentials() {
		key, value := znode.EncodeScram(credential)
		set(UserEntity(credential.Name), key, value)
	}
	return all
}
