// Package groups holds the tools that list, describe, delete and reset consumer, share and streams groups.
package groups
