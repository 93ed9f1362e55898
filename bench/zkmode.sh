#!/usr/bin/env bash
# zkmode.sh [FLAGS] [ROW...]: Kalda's ZooKeeper mode against its KRaft mode, and its controller takeover against Apache Kafka 3.9.2's.
# Needs what cluster.sh needs, and 11,000 open files for each process.
set -euo pipefail
[ $# -gt 0 ] || set -- zk-produce-64k zk-produce-sync zk-consume zk-takeover-10000
exec "$(dirname "$0")/cluster.sh" -apache kafka-3.9 "$@"
