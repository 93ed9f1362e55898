#!/usr/bin/env bash
# Lints what the main module's linter does not see: the other Go modules, shell, Java, Python and JavaScript.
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

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

golangci=$scratch/golangci-lint
go build -modfile=tools/go.mod -ldflags='-s -w' -o "$golangci" github.com/golangci/golangci-lint/v2/cmd/golangci-lint
for module in examples/raftkv bench/raft; do (cd "$module" && "$golangci" run); done
if have "the librdkafka client is" gcc; then (cd test/clients/rdkafka && CGO_ENABLED=1 "$golangci" run); fi

if have "the shell scripts are" git shellcheck; then
  git grep -lE '^#!.*\b(ba)?sh$' -- ':!*.go' ':!*.md' | checked | xargs shellcheck
fi

if have "the Java sources are" git javac mvn; then
  classes=$scratch/classes
  lint_java() { checked | xargs javac --release 25 -proc:none -Xlint:all,-path,-classfile -Werror -cp "$classes:$1" -d "$classes"; }
  kafka=$(test/run -jars kafka-4.4)
  streams=$(test/run -jars streams)
  curator=$(test/run -jars curator) # with ZooKeeper's client
  curator_tests=$(test/run -jars curator-tests)
  javac --release 25 -proc:none -cp "$kafka/*" -d "$classes" test/clients/java/Checks.java # unlinted, but others use it
  git ls-files '*.java' ':!test/curator/*' ':!test/clients/flink/*' ':!test/clients/spring/*' ':!test/containers/*' ':!test/avro/*' \
    ':!test/security/strimzi/*' ':!test/schemaformats/*' | lint_java "$kafka/*:$streams/*:$curator/*"
  git ls-files 'test/curator/*.java' | lint_java "$curator_tests/*"
  jars=$(test/run -jars testcontainers)
  git ls-files 'test/containers/*.java' | lint_java "$jars/*"
  jars=$(test/run -jars avro-confluent) # with Apache Avro
  git ls-files 'test/avro/*.java' | lint_java "$jars/*"
  jars=$(test/run -jars strimzi)
  git ls-files 'test/security/strimzi/*.java' | lint_java "$jars/*"
  jars=$(test/run -jars schema-formats)
  git ls-files 'test/schemaformats/*.java' | lint_java "$jars/*"
  for application in flink spring; do
    jars=$(test/run -jars "$application")
    git ls-files "test/clients/$application/*.java" | lint_java "$jars/*"
  done
fi

if have "the Python sources are" git python3; then
  python3 -m venv "$scratch/python"
  "$scratch/python/bin/pip" install -q --disable-pip-version-check -r tools/linters/requirements.txt
  ruff() { git ls-files '*.py' | checked | xargs "$scratch/python/bin/ruff" "$@" --no-cache --config tools/linters/ruff.toml; }
  ruff check -q
  ruff format -q --diff
fi

if have "the JavaScript sources are" git node npm; then
  # Outside the repository, where Go's tools would walk through node_modules.
  cp -R tools/linters "$scratch/node"
  (cd "$scratch/node" && npm ci --loglevel=error --prefer-offline --ignore-scripts --no-audit --no-fund >/dev/null)
  git ls-files '*.js' | checked |
    xargs "$scratch/node/node_modules/.bin/eslint" --max-warnings 0 --config "$scratch/node/eslint.config.js"
fi
