// Package backup copies a running cluster to an object store, and restores it with the same offsets. It puts
// the mirror's reader in front of the store, and the mirror's writer behind it.
//
// Nothing here takes a lock, so a killed command never holds up the next one. Instead, no object changes once
// it is written, and each command orders its steps so that it may end, or overlap with another, at any point.
// docs/reference/backup-format.md gives those orders.
package backup
