// Package console holds the console and verifiable producers and consumers, and `kalda produce` and `kalda
// consume`.
package console
