//go:build !linux

package serve

func lockCode() error { return nil }
