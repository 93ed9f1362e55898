// Package backup decides what pruning may remove, whether a backup is whole, and what a restore writes: where
// a partition ends, which ACLs come back, and when retention is suspended. Package transfer/backup drives it.
package backup
