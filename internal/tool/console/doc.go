// Package console holds the console and verifiable producers and consumers.
package console
