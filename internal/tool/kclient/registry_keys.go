package kclient

import "strings"

// IsRegistryLoginKey reports whether a property gives or selects a login for a schema registry.
func IsRegistryLoginKey(name string) bool {
	name = strings.TrimPrefix(name, "schema.registry.")
	return name == "basic.auth.user.info" || name == "basic.auth.credentials.source" ||
		name == "bearer.auth.token" || name == "bearer.auth.credentials.source"
}

// isRegistryKey reports whether the tools use a property for a schema registry. All tools share a profile, so
// none of them warns that such a key has no effect.
func isRegistryKey(name string) bool {
	isTLSKey := strings.HasPrefix(name, "schema.registry.ssl.")
	return name == "schema.registry.url" || isTLSKey || IsRegistryLoginKey(name)
}
