#!/usr/bin/env bash
# Checks the fault explorer: runs it with one known bug at a time, and fails unless it finds each within LIMIT.
# The bugs are patches in the explorer's testdata/canaries. They are applied to copies, through go's -overlay.
# One build holds them all, and KALDA_CANARY selects one: see internal/testing/explorer/plant.
# A bug counts as found only by a violation that a line "Violation: KIND" of its patch names. A patch with a line
# "Known miss: WHY" is run and reported like the others, but missing it does not fail this script.
# A line "Flag: FLAG" limits the search to the schedules that run the patched code.
#
#   tools/canaries.sh [NAME]...     LIMIT=10m for each; SEED=1 is the first seed, 0 a fresh one
#   EXPLORER=internal/testing/explorer/zookeeper selects the explorer for ZooKeeper
set -euo pipefail
cd "$(dirname "$0")/.."
explorer=${EXPLORER:-internal/testing/explorer}
canaries=$PWD/$explorer/testdata/canaries
limit=${LIMIT:-10m} seed=${SEED:-1}
[ "$seed" -ne 0 ] || seed=$(($(date +%s) * 1000000))
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

compile() { go test -c -vet=off -tags=slowsyncs -ldflags=-checklinkname=0 "$@"; }

patch_copies() { # NAME
  local file folder=$work/patched/$1
  while read -r file; do
    mkdir -p "$folder/$(dirname "$file")"
    cp "$file" "$folder/$file"
  done < <(sed -n 's|^+++ b/||p' "$canaries/$1.patch")
  git -C "$folder" apply "$canaries/$1.patch"
}

if [ $# -eq 0 ]; then
  for patch in "$canaries"/*.patch; do set -- "$@" "$(basename "$patch" .patch)"; done
fi
for name; do patch_copies "$name"; done
go run ./internal/testing/explorer/plant "$work" "$@"
compile -overlay "$work/all.json" -o "$work/all" "./$explorer"
found=0 failed=0 known=0
for name; do
  rm -rf "$work/failures"
  binary=$work/all
  if [ -e "$work/$name.json" ]; then
    binary=$work/alone
    compile -overlay "$work/$name.json" -o "$binary" "./$explorer"
  fi
  kinds=$(sed -n 's/^Violation: //p' "$canaries/$name.patch" | tr '\n' ';')
  flag=$(sed -n 's/^Flag: //p' "$canaries/$name.patch")
  KALDA_CANARY=$name "$binary" ${flag:+"$flag"} -test.run TestExplore -test.v -test.timeout 0 -explore.time "$limit" -explore.seed "$seed" \
    -explore.kinds "$kinds" -explore.shrink 0 -explore.out "$work/failures" >"$work/output" 2>&1 || true
  if ! violation=$(grep -om1 'seed [0-9]*, after .*' "$work/output"); then
    runs=$(grep -om1 '[0-9]* schedules' "$work/output")
    if why=$(grep -m1 '^Known miss: ' "$canaries/$name.patch"); then
      echo "missed $name in $runs. $why"
      known=$((known + 1))
    else
      echo "MISSED $name in $runs"
      failed=$((failed + 1))
    fi
  elif ! KALDA_CANARY='' "$work/all" -test.run TestSchedules -test.cpu 1 -explore.schedule "$work/failures/*.txt" >/dev/null; then
    echo "FAILED $name, also without the planted bug: $violation"
    failed=$((failed + 1))
  else
    echo "found  $name: $violation"
    found=$((found + 1))
  fi
  grep -o ' *[0-9]*  other violation: .*' "$work/output" || true
done
echo "found $found of $# canaries, from seed $seed, in at most $limit each"
echo "$known known misses"
echo "$found passed, $failed failed"
[ "$failed" -eq 0 ]
