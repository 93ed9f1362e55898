#!/usr/bin/env bash
# fuzz.sh TIME [PART/PARTS]: runs the fuzz targets of the module for TIME each: all, or every PARTS-th from the PART-th on.
# What it finds is left in testdata/fuzz: commit it.
#
# FUZZ_ONLY is a regular expression that selects targets by "FILE:func NAME". Each process of a target may take FUZZ_MEMORY_MIB
# of memory, by default 1024. An input that needs more ends its process, which is a finding. Only Linux enforces this.
set -euo pipefail
cd "$(dirname "$0")/.."
time=${1:-60s}
part=${2:-1/1}
if ! [[ $part =~ ^([1-9][0-9]*)/([1-9][0-9]*)$ ]] || ((BASH_REMATCH[1] > BASH_REMATCH[2])); then
  echo "$part is not a part such as 2/6" >&2
  exit 2
fi
from=${part%/*} step=${part#*/}
memory=${FUZZ_MEMORY_MIB:-1024}
# The limit is on data, because Go reserves far more address space than it uses. GOMEMLIMIT keeps garbage from reaching it.
limited="env GOMEMLIMIT=$((memory / 2))MiB bash -c 'ulimit -d $((memory * 1024)) && exec \"\$@\"' fuzz"

echo "fuzz: part $part of the targets, $time each in $memory MiB; to repeat it: make fuzz T=$time PART=$part"
grep -rHoE '^func Fuzz[A-Za-z0-9_]+' --include='*_test.go' internal cmd raft | grep -E "${FUZZ_ONLY:-.}" | sort | sed -n "$from~${step}p" |
  while IFS=: read -r file decl; do
    target=${decl#func }
    echo "fuzz $(dirname "$file") $target"
    # An input that only reaches something new isn't worth the minute that making it small takes by default.
    go test -tags long -exec "$limited" "./$(dirname "$file")" -run '^$' -fuzz "^$target\$" -fuzztime "$time" -fuzzminimizetime 1s </dev/null
  done
