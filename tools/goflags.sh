#!/bin/sh
# Prints the GOFLAGS with which make, test/run and CI compile, so that they share their compiled packages.
# To share them with a go command of your own:
#
#   export CGO_ENABLED=0 GOFLAGS="$(tools/goflags.sh)"
#
# Most of their time goes to compiling. None needs debug information, and `make lint` includes the checks of go vet.
# A high GOGC saves a quarter of the compiler's time. Only the compiler and the linker get it, because the servers of the
# suites must use their usual amount of memory. go already runs a compiler on each core, so one thread is enough for each.
set -eu
ours="-trimpath -gcflags=all=-dwarf=false -vet=off '-toolexec=env GOGC=400 GOMAXPROCS=1'"
current=$("${GO:-go}" env GOFLAGS 2>/dev/null) || current=${GOFLAGS-}
case $current in
*"$ours"*) echo "$current" ;;
*) echo "$ours $current" ;; # The last of two flags counts, and that should be the user's.
esac
