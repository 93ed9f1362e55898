#!/usr/bin/env bash
# race.sh [PART/PARTS | today]: runs the packages with goroutines under the race detector. That takes about 40 minutes on
# 2 cores, so a part selects every PARTS-th of the tests of whole Kafka clusters, and every PARTS-th of the other packages.
set -euo pipefail
cd "$(dirname "$0")/.."
part=$(tools/part.sh "${1-}")
echo "race: part $part; to repeat it: make race PART=$part"

select_part() { sed -n "${part%/*}~${part#*/}p"; }
race() { CGO_ENABLED=1 go test -race -timeout 40m "$@"; }

# In Go 1.26, the timers of a synctest bubble share one context of the race detector, which can crash if two threads use it at
# once (go.dev/issue/78156). So whole clusters on the virtual clock get one processor.
clusters() {
  local selected
  selected=$(sed -n 's/^func \(Test[A-Za-z0-9_]*\)(.*/\1/p' internal/testing/clustertest/*_test.go | sort | select_part |
    paste -sd'|')
  # These copy megabytes to a full disk for minutes of virtual time. Other FullDisk tests run the same code.
  local slow='TestFullDisk_(AllFull|CatchUpSays|FollowerDoesNotJoin|FollowerStaysOut|LeaderRestart|NoHandOver)'
  race -cpu 1 -run "^($selected)\$" -skip "^$slow" ./internal/testing/clustertest
}

others() {
  # These repeat one sequential case for every byte or file operation.
  local slow='TestAnyOperationFailsOnce|TestCrashAfterEveryOperation|TestUnsyncedDamageEndsTheLog|TestFlippedBitCostsOneBatch|TestOneByteFlipped'
  local package on_virtual_clock=() rest=()
  for package in $(go list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' \
    ./raft ./embed ./recipes ./internal/{clock,peer,quorum,node,zookeeper,transport,kafka,disk,transfer,balancer,objectstore}/... | select_part); do
    case $package in
    */zkmode/* | */recipes | */transfer/*) on_virtual_clock+=("$package") ;;
    *) rest+=("$package") ;;
    esac
  done
  [ ${#on_virtual_clock[@]} -eq 0 ] || race -cpu 1 -run . "${on_virtual_clock[@]}" || return
  [ ${#rest[@]} -eq 0 ] || race -run . -skip "^($slow)\$" "${rest[@]}"
}

CGO_ENABLED=1 go build -race ./internal/node # Both halves would otherwise compile most of this at the same time.
clusters &
status=0
others || status=$?
wait $! || status=$?
exit $status
