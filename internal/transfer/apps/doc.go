// Package apps copies what applications need beside their records and positions: quotas, groups' settings and
// schemas. It names what cannot be copied, such as passwords.
//
// A backup or a mirror calls Read, and saves the result. The destination gets it from Transfer.Run, just
// before the copies become writable. Until then its registry stays free for a full copy of _schemas, and
// nothing needs undoing when the source removes a setting. A transfer only adds, so it can be repeated.
//
// The package holds the settings and the registries of both clusters in memory, as their own brokers do.
package apps
