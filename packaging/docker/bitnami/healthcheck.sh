#!/bin/sh
# The health check of Bitnami's image of ZooKeeper. It must pass without a quorum, because the chart restarts a pod
# that fails it. The second command finds a server that was not started by the entry point.
kalda=${KALDA_ROOT-}/opt/kafka/bin/kalda
"$kalda" container health live || exec "$kalda" zkServer status
