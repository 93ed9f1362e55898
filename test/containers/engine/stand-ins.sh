#!/usr/bin/env bash
# stand-ins.sh PACKAGES BINARY BASE BUILD_BASE: imports stand-ins for the Dockerfile's two base images. They hold the
# static busybox and bash of the folder PACKAGES. Their apk installs nothing, and their make only supplies BINARY.
set -euo pipefail
packages=$1 binary=$2 base=$3 build_base=$4
root=$(mktemp -d "$PWD/stand-in.XXXXXX")
trap 'rm -rf "$root"' EXIT
cd "$root"

program() { # PATH: a script with the text of the standard input
  rm -f "$1"
  { echo '#!/bin/sh' && cat; } >"$1"
  chmod 755 "$1"
}

import() { # TAG
  tar -c . | docker import --change 'ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin' - "$1"
}

umask 022
chmod 755 .
mkdir -p bin sbin usr/bin usr/sbin etc home root tmp var
chmod 1777 tmp
cp "$(PATH=$packages/bin:$packages/usr/bin command -v busybox)" bin/busybox
cp "$(PATH=$packages/bin:$packages/usr/bin command -v bash-static)" bin/bash
for applet in $(bin/busybox --list-full); do
  if [[ ! -e $applet ]]; then ln -s /bin/busybox "$applet"; fi
done
echo 'root:x:0:0::/root:/bin/sh' >etc/passwd
echo 'root:x:0:' >etc/group
# Alpine's busybox has pgrep, and the Dockerfile installs csplit and openssl. The machine's programs take their place.
for name in csplit openssl pgrep; do
  path=$(command -v "$name") || continue
  cp --remove-destination "$path" usr/bin/
  ldd "$path" | grep -o '/[^ ]*' | xargs cp --dereference --parents --target-directory .
done
program sbin/apk </dev/null
program usr/sbin/adduser <<'SCRIPT'
# adduser -D -u ID NAME
echo "$4:x:$3:$3::/home/$4:/bin/sh" >>/etc/passwd
echo "$4:x:$3:" >>/etc/group
mkdir -p "/home/$4"
SCRIPT
import "$base"

cp "$binary" kalda
program bin/go </dev/null
program bin/make <<<'mkdir -p bin && ln -sf /kalda bin/kalda'
import "$build_base"
