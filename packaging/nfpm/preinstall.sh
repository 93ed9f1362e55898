#!/bin/sh
# The group must exist before the configuration files are unpacked, because they belong to it.
set -eu
if ! getent group kalda >/dev/null; then
  groupadd --system kalda
fi
if ! getent passwd kalda >/dev/null; then
  useradd --system --gid kalda --home-dir /var/lib/kalda --no-create-home --shell /usr/sbin/nologin kalda
fi
