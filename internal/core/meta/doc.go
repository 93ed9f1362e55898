// Package meta holds the cluster's metadata: the Image that records build, and the Planner that decides which
// records to write.
//
// An Image is the immutable state at one offset of the metadata log. Image.Apply returns the next image and a
// Delta that lists what changed. The two images share everything that did not change. The files apply*.go
// implement this.
//
// Each method of Planner, in the files plan*.go, reads an image and an input and returns records and a
// result. It does not change the image, and the same arguments always produce the same records. The time, the
// source of randomness and the table of configuration keys are arguments.
//
// # Invariants of an image
//
//   - Every topic can be found by name and by id, and its partitions are numbered from 0 without gaps.
//   - An ISR is a subset of the replicas, and is disjoint from the eligible leader replicas (ELR).
//   - A leader is a member of the ISR.
//   - A fenced broker leads nothing, and is in no ISR unless it is the last member.
//
// Apply returns an error for a record that would break the structure of the image, and the image is
// unchanged.
package meta
