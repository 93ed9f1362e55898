#!/bin/sh
# This starts and restarts nothing. A new node has to be configured first, and the nodes of a cluster must restart one
# at a time.
set -eu
if [ ! -e /var/lib/kalda ] && [ ! -L /var/lib/kalda ]; then
  install -d -m 750 -o kalda -g kalda /var/lib/kalda
fi
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload || true
for unit in kalda-kafka kalda-zookeeper; do
  if systemctl --quiet is-active "$unit"; then
    echo "$unit still runs the previous binary. When the other nodes are ready, run: systemctl restart $unit"
  fi
done
