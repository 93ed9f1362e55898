// Package containers builds the image and runs it on a real Docker engine: with a read-only root and other
// users, under Compose and Testcontainers, and within a memory limit. The short form runs only the first two.
package containers
