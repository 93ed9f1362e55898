package config

import (
	"github.com/kalda/kalda/internal/config/schema"
)

// These aliases let the key tables omit the name of package schema.
type (
	// Key describes one configuration key.
	Key = schema.Key
	// Type is the type of a key's values.
	Type = schema.Type
	// Synonym is a broker key that gives a topic or group key its default.
	Synonym = schema.Synonym
)

// Types, modes, statuses and default markers. Package schema describes them.
const (
	Boolean       = schema.Boolean
	Str           = schema.Str
	Int           = schema.Int
	Short         = schema.Short
	Long          = schema.Long
	Double        = schema.Double
	List          = schema.List
	Class         = schema.Class
	Password      = schema.Password
	ReadOnly      = schema.ReadOnly
	PerBroker     = schema.PerBroker
	ClusterWide   = schema.ClusterWide
	DynamicOnly   = schema.DynamicOnly
	Additive      = schema.Additive
	Implemented   = schema.Implemented
	Unimplemented = schema.Unimplemented
	Inapplicable  = schema.Inapplicable
	Null          = schema.Null
	Required      = schema.Required
)
