# lib.sh: what the scripts share that run Kalda beside Apache Kafka: a temporary folder $work, with a new $work/bin/kalda; $tool, which
# runs Apache's tools and its server, from jars that are fetched once; and an end for the processes of pids. To be sourced in the
# repository's folder.
work=$(mktemp -d)
declare -A pids
cleanup() {
  local p
  for p in "${pids[@]}"; do { kill "$p" && wait "$p"; } 2>/dev/null || true; done
  rm -rf "$work"
}
trap cleanup EXIT

cache=${XDG_CACHE_HOME:-$HOME/.cache}/kalda-compat
pom=test/compat/java/${JARS:-pom}.xml # JARS=kafka-3.9 picks that release
export LIBS=$cache/${JARS:-apache}-$(sha256sum "$pom" | cut -c1-8)/libs
[ -e "$LIBS/../.complete" ] || {
  mvn -q -B -f "$pom" dependency:copy-dependencies -DoutputDirectory="$LIBS"
  touch "$LIBS/../.complete"
}
tool=$PWD/test/compat/java/tool
CGO_ENABLED=0 go build -trimpath -ldflags '-s -w' -o "$work/bin/kalda" ./cmd/kalda
