// Package backup implements `kalda backup` and `kalda restore` on top of package kafka/backup.
package backup
