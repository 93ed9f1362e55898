#!/usr/bin/env bash
# headline.sh [PART...] [FLAGS]: measures the headline rows, stores the output in bench/results, and writes the chart and the
# first table of docs/reference/performance.md. bench/README.md lists the parts; the default is all of them.
# Every part gets the flags, such as -rounds, -duration and -kalda. Needs what cluster.sh and package slow need.
set -euo pipefail
cd "$(dirname "$0")/.."

all=(steady loopback fleet init distance tmpfs ensemble distant-ensemble)
parts=()
while [[ $# -gt 0 && $1 != -* ]]; do
  if [[ " ${all[*]} " != *" $1 "* ]]; then
    echo "headline.sh: unknown part $1; the parts are: ${all[*]}" >&2
    exit 2
  fi
  parts+=("$1")
  shift
done
[ ${#parts[@]} -gt 0 ] || parts=("${all[@]}")
given=("$@")
flags=(-duration 8s -warmup 16m "$@")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# on_tmpfs COMMAND...: runs it with a tmpfs as its temporary folder. The mount is private, and ends with the command.
on_tmpfs() {
  local namespaces=(--mount)
  [ "$EUID" = 0 ] || namespaces+=(--map-root-user)
  mkdir -p "$work/tmpfs"
  # shellcheck disable=SC2016 # The inner shell expands them.
  TMPDIR=$work/tmpfs unshare "${namespaces[@]}" \
    sh -c 'mount -t tmpfs -o size=14g,huge=within_size none "$TMPDIR" && exec "$@"' sh "$@"
}

measure() {
  case $1 in
    steady) # The rows that need new JVMs come last.
      bench/cluster.sh -rounds 5 -duration 60s -control=false -warmup 16m "${given[@]}" \
        {,synced-}steady-keyed-1500 {,synced-}steady-bulk-20000 brief-steady-{keyed-750,bulk-1000} \
        brief-steady-{keyed-retention-750,bulk-retention-20000,keyed-backlog-750,bulk-backlog-1000,java-750} \
        brief-init-steady-{keyed-750,bulk-1000}
      ;;
    loopback)
      bench/cluster.sh "${flags[@]}" produce-sync-12 synced-produce-sync-12 both-synced-produce-sync-12 \
        both-synced-produce-64k produce-64k java-group
      ;;
    fleet) bench/cluster.sh "${flags[@]}" fleet fleet-metadata-7200 fleet-ends-7200 ;;
    init) bench/cluster.sh "${flags[@]}" init-produce-sync-12 init-fleet ;;
    distance) bench/cluster.sh "${flags[@]}" rtt20-small-writes rtt20-transactions rtt20-consume ;;
    tmpfs)
      on_tmpfs bench/cluster.sh "${flags[@]}" -fill-cache=false -retain 1 -set log.retention.check.interval.ms=500 \
        -set log.flush.offset.checkpoint.interval.ms=500 rtt20-{produce-64k,bulk,refill}-{1,12}
      ;;
    ensemble) bench/ensemble.sh "${flags[@]}" -rows writes,writers ;;
    distant-ensemble) bench/ensemble.sh "${flags[@]}" -rows rtt20-writes ;;
  esac
}

# The time is in the name because the latest result of a row counts.
prefix=bench/results/$(date -u +%FT%H%M)-$(nproc)core-$(git rev-parse --short=7 HEAD)
failed=()
for part in "${parts[@]}"; do
  if measure "$part" | tee "$work/output" && grep -q 'level after' "$work/output" && ! grep -q 'NOT LEVEL' "$work/output"; then
    grep -v '^fetching ' "$work/output" >"$prefix-$part.txt" # Such a line names a local folder.
    sed -n '/^model name/{s/.*: /# processor: /p;q}' /proc/cpuinfo >>"$prefix-$part.txt"
  else
    failed+=("$part")
  fi
done
go run ./bench/chart
if [ ${#failed[@]} -gt 0 ]; then
  echo "headline.sh: these parts failed or had no level warm-up, and keep their earlier figures: ${failed[*]}" >&2
  exit 1
fi
