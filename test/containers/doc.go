// Package containers builds the image and runs it on a real Docker engine: with a read-only root and other
// users, under Compose and Testcontainers, and within a memory limit. The short form runs only the first two.
//
// By default the engine runs in private namespaces with cgroup v1, and engine/stand-ins.sh makes both base
// images from Debian's busybox and bash. Alpine and the compilation inside the image are tested only with
// -docker ADDRESS. No test builds for another architecture, or runs Bitnami's charts.
package containers
