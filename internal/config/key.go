package config

import (
	"github.com/kalda/kalda/internal/config/schema"
)

// The key tables and their users write the schema's vocabulary without its package name.
type (
	// Key is one row of a table.
	Key = schema.Key
	// Type is the type of a key's values.
	Type = schema.Type
	// Synonym is a broker key that gives a topic or group key its default.
	Synonym = schema.Synonym
)

// Types, modes, states and default markers; package schema describes them.
const (
	Boolean     = schema.Boolean
	Str         = schema.Str
	Int         = schema.Int
	Short       = schema.Short
	Long        = schema.Long
	Double      = schema.Double
	List        = schema.List
	Class       = schema.Class
	Password    = schema.Password
	ReadOnly    = schema.ReadOnly
	PerBroker   = schema.PerBroker
	ClusterWide = schema.ClusterWide
	DynamicOnly = schema.DynamicOnly
	Acts        = schema.Acts
	Later       = schema.Later
	Nothing     = schema.Nothing
	Null        = schema.Null
	Required    = schema.Required
)
