//go:build !linux

package platform

import "time"

// BirthTime returns when a file was created. Only Linux tells that in a way that copying tools cannot change.
func BirthTime(string) (born time.Time, ok bool) { return time.Time{}, false }
