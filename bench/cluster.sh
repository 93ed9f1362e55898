#!/usr/bin/env bash
# cluster.sh [FLAGS] [ROW...]: three-node clusters of Kalda and of Apache Kafka 4.4.0 under the same load.
# -h lists the flags and rows. Needs java, mvn, go, Linux, and 40 GB in the temporary folder.
set -euo pipefail
cd "$(dirname "$0")/.."
echo "# $(date -u +%F) $(git rev-parse --short HEAD), $(nproc) cores," \
  "$(awk '/MemTotal/ {print $2}' /proc/meminfo) kB, $(uname -sr): bench/cluster.sh $*"
go run ./bench/cluster -apache kafka-4.4 "$@"
