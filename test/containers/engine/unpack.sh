#!/usr/bin/env bash
# unpack.sh LIST: unpacks into the current folder what apt-get would install for the packages in the file LIST.
set -euo pipefail
wanted=()
while read -r package; do
  if [[ $package == docker.io ]] && command -v dockerd >/dev/null; then continue; fi
  wanted+=("$package")
done <"$1"

# With --reinstall, the stand-ins find their programs here even if the machine has them too.
plan=$(apt-get install --simulate --reinstall --no-install-recommends "${wanted[@]}")
awk '$1 == "Inst" { print $2 }' <<<"$plan" | xargs apt-get download -q
mkdir -p etc usr/sbin
for archive in ./*.deb; do
  dpkg --extract "$archive" .
  rm "$archive"
done
# An installation makes these links with update-alternatives.
for name in ip{,6}tables{,-save,-restore}; do
  ln -sf xtables-nft-multi "usr/sbin/$name"
done
