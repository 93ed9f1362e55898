#!/usr/bin/env bash
# cluster.sh [FLAGS] [ROW...]: three-node clusters of Kalda and of Apache Kafka 4.4.0 under the same load.
# -h lists the flags and rows. Needs java, mvn, go, Linux, and 40 GB in the temporary folder.
set -euo pipefail
cd "$(dirname "$0")/.."
# shellcheck source=/dev/null
. bench/lib.sh
go build -o "${work:?}/bin/cluster" ./bench/cluster
echo "# $(date -u +%F) $(git rev-parse --short HEAD), $(nproc) cores," \
  "$(awk '/MemTotal/ {print $2}' /proc/meminfo) kB, $(uname -sr): bench/cluster.sh $*"
export HEAP=${HEAP--Xms1g -Xmx1g -XX:+UseG1GC}
"$work/bin/cluster" -kalda "$work/bin/kalda" -apache "${tool:?}" "$@"
