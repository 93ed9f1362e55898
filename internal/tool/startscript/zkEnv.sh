#!/usr/bin/env bash
# zkEnv.sh finds ZooKeeper's configuration folder and reads zookeeper-env.sh and java.env from it.
# The zk tools have this text built in; the copy in bin is for scripts that source it.
# shellcheck source=/dev/null
ZOOBINDIR=${ZOOBINDIR:-$(dirname "${BASH_SOURCE:-$0}")}
ZOOKEEPER_PREFIX=$ZOOBINDIR/..
if [ -z "${ZOOCFGDIR-}" ]; then
  ZOOCFGDIR=$ZOOKEEPER_PREFIX/conf
  if [ ! -d "$ZOOCFGDIR" ]; then ZOOCFGDIR=$ZOOKEEPER_PREFIX/etc/zookeeper; fi
fi
if [ -f "$ZOOCFGDIR/zookeeper-env.sh" ]; then . "$ZOOCFGDIR/zookeeper-env.sh"; fi
if [ -f "$ZOOCFGDIR/java.env" ]; then . "$ZOOCFGDIR/java.env"; fi
: "${ZOO_LOG_DIR:=$ZOOKEEPER_PREFIX/logs}"
export ZOOCFGDIR ZOOCFG ZOOPIDFILE ZOO_LOG_DIR ZOO_LOG_FILE ZOO_DATADIR_AUTOCREATE_DISABLE
export JVMFLAGS SERVER_JVMFLAGS CLIENT_JVMFLAGS ZOO_LOG4J_PROP JMXPORT
