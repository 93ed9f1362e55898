#!/bin/sh
# A removal stops the servers, and an upgrade does not. dpkg passes the action, and rpm the number of versions that stay.
set -eu
case $1 in
  remove | 0) ;;
  *) exit 0 ;;
esac
if [ -d /run/systemd/system ]; then
  systemctl stop kalda-kafka kalda-zookeeper
fi
if command -v systemctl >/dev/null; then
  systemctl --no-reload disable kalda-kafka kalda-zookeeper || true
fi
