#!/usr/bin/env bash
# Lints what the main module's linter does not see: the other Go modules, the shell scripts and the Java sources.
# A part that needs a missing program is skipped, unless REQUIRE_LINTERS is set. So are the files in
# tools/unlinted.txt.
set -euo pipefail
cd "$(dirname "$0")/.."

have() { # PART PROGRAM...
  local part=$1 program
  for program in "${@:2}"; do
    command -v "$program" >/dev/null && continue
    echo "lint: $part not checked, because $program is not installed" >&2
    [ -z "${REQUIRE_LINTERS-}" ] || exit 1
    return 1
  done
}
checked() { grep -vxFf tools/unlinted.txt | grep -v /testdata/; }

golangci=$(go tool -modfile=tools/go.mod -n golangci-lint)
for module in examples/raftkv bench/raft; do (cd "$module" && "$golangci" run); done
if have "the librdkafka client is" gcc; then (cd test/clients/rdkafka && CGO_ENABLED=1 "$golangci" run); fi

if have "the shell scripts are" git shellcheck; then
  git grep -lE '^#!.*\b(ba)?sh$' -- ':!*.go' ':!*.md' | checked | xargs shellcheck
fi

if have "the Java sources are" git javac mvn; then
  classes=$(mktemp -d)
  trap 'rm -rf "$classes"' EXIT
  lint_java() { checked | xargs javac -proc:none -Xlint:all,-path,-classfile -Werror -cp "$1" -d "$classes"; }
  kafka=$(test/run -jars kafka-4.4)
  curator=$(test/run -jars curator) # with ZooKeeper's client
  curator_tests=$(test/run -jars curator-tests)
  git ls-files '*.java' ':!test/curator/*' | lint_java "$kafka/*:$curator/*"
  git ls-files 'test/curator/*.java' | lint_java "$curator_tests/*"
fi
