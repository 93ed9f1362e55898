// Package packages checks the files of a release. It holds the suites deb, rpm and reproducible of test/run.
//
// A package is installed on a throwaway copy of this machine: an overlay of the root file system in private
// namespaces, with a real systemd as process 1. The machine must run Debian or Ubuntu without Kalda's package,
// have /usr and /var on its root file system, and have version 2 of cgroups mounted, alone or beside version 1.
//
// The upgrade starts from the binary that -baseline names, or else from this one under a lower version.
package packages
