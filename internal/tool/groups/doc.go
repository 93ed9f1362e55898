// Package groups holds the tools that list, describe, delete and reset consumer, share and streams groups.
//
// Scripts parse the output of these tools, so it matches that of Apache's tools, error messages included.
package groups
