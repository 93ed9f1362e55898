#!/usr/bin/env bash
# long.sh [FLAG]...: runs `go test -tags long` on the packages that have tests behind that tag. It leaves out core and
# disk, which cover.sh runs. Together with `go test ./...`, the two scripts run all tests that need only Go.
set -euo pipefail
cd "$(dirname "$0")/.."

test_files() { go list "$@" -f '{{.ImportPath}} {{.TestGoFiles}} {{.XTestGoFiles}}' ./... | sort; }
quick=$(test_files)
all=$(test_files -tags long)
mapfile -t packages < <(comm -13 <(echo "$quick") <(echo "$all") | cut -d' ' -f1 | grep -vE '/internal/(core|disk)/')
go test -tags long -timeout 30m "$@" "${packages[@]}"
