// Package containers builds the image and runs it on a real Docker engine.
package containers
