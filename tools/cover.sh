#!/usr/bin/env bash
# cover.sh [raise]: how much of the statements of each core and disk package its own tests reach. Less than tools/coverage.txt says
# is an error; "raise" writes down what there is now, where that is more. Floors only rise.
set -euo pipefail
cd "$(dirname "$0")/.."
floors=tools/coverage.txt

out=$(go test -timeout 30m -tags long -cover ./internal/{core,disk}/...) || { echo "$out"; exit 1; }
now=$(sed -n 's|^ok *\t[^\t]*/\(internal/[^\t]*\).*coverage: \([0-9]*\)\.\([0-9]\)% of.*|\1 \2.\3|p' <<<"$out")
awk -v raise="${1-}" -v floors="$floors" '
  FILENAME != "-" { floor[$1] = $2; next }
  {
    printf "%-4s %-28s %5.1f %%, at least %d\n", ($2 < floor[$1] ? "FAIL" : "ok"), $1, $2, floor[$1]
    if ($2 < floor[$1]) low = 1
    if (int($2) - 1 > floor[$1]) floor[$1] = int($2) - 1 # random tests reach a little more or less
  }
  END {
    if (low) exit 1
    if (raise == "raise") { for (p in floor) print p, floor[p] | ("sort > " floors) }
  }' "$floors" - <<<"$now"
