// Package mirror holds the decisions of a copy that keeps offsets, which is a mirror or a backup, and the
// plain types that its reader and its writers share. See docs/adr/0022-mirroring-and-backups.md.
package mirror
