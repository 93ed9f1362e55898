// Package backupfile encodes the objects of a backup and their keys. docs/reference/backup-format.md
// specifies them. Every later release must read what this one writes.
package backupfile
