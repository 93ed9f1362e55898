//go:build ignore

package main

func commandsSince050() map[string]command { return nil }
