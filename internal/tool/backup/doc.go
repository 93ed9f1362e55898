// Package backup implements `kalda backup` and `kalda restore` on top of package transfer/backup.
package backup
