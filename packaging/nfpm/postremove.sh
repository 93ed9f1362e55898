#!/bin/sh
# Even a purge keeps the data. The user stays too, or the next new user could get its id and so own the data.
set -eu
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload || true
fi
case $1 in
  remove | purge | 0) echo "The user kalda and the data in /var/lib/kalda are kept." ;;
esac
