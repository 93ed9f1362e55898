// Package backup copies a loaded cluster in the ways that operators do, restores it, and checks every record
// that it then serves.
package backup
