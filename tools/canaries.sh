#!/usr/bin/env bash
# Checks the fault explorer: builds it with one known bug at a time, and fails unless it finds each within LIMIT.
# The bugs are patches in the explorer's testdata/canaries. They are applied to copies, through go's -overlay.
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
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

compile() { go test -c -vet=off -tags=slowsyncs -ldflags=-checklinkname=0 "$@"; }

build() { # NAME
  local file separator=
  rm -rf "$work/src"
  {
    printf '{"Replace": {'
    while read -r file; do
      mkdir -p "$work/src/$(dirname "$file")"
      cp "$file" "$work/src/$file"
      printf '%s"%s": "%s"' "$separator" "$PWD/$file" "$work/src/$file"
      separator=,
    done < <(sed -n 's|^+++ b/||p' "$canaries/$1.patch")
    printf '}}\n'
  } >"$work/overlay.json"
  git -C "$work/src" apply "$canaries/$1.patch"
  compile -overlay "$work/overlay.json" -o "$work/explorer" "./$explorer"
}

if [ $# -eq 0 ]; then
  for patch in "$canaries"/*.patch; do set -- "$@" "$(basename "$patch" .patch)"; done
fi
compile -o "$work/unchanged" "./$explorer"
found=0 failed=0 known=0
for name; do
  rm -rf "$work/failures"
  build "$name"
  kinds=$(sed -n 's/^Violation: //p' "$canaries/$name.patch" | tr '\n' ';')
  flag=$(sed -n 's/^Flag: //p' "$canaries/$name.patch")
  "$work/explorer" ${flag:+"$flag"} -test.run TestExplore -test.v -test.timeout 0 -explore.time "${LIMIT:-10m}" -explore.seed "${SEED:-1}" \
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
  elif ! "$work/unchanged" -test.run TestSchedules -test.cpu 1 -explore.schedule "$work/failures/*.txt" >/dev/null; then
    echo "FAILED $name, also without the planted bug: $violation"
    failed=$((failed + 1))
  else
    echo "found  $name: $violation"
    found=$((found + 1))
  fi
  grep -o ' *[0-9]*  other violation: .*' "$work/output" || true
done
echo "$known known misses"
echo "$found passed, $failed failed"
[ "$failed" -eq 0 ]
