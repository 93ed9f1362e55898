#!/bin/sh
# rootfs.sh BINARY FOLDER: lays out the files of the container image in a new folder.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
mkdir "$2"
"$here/../dist.sh" "$1" "$2/opt/kafka"
cd "$2"
rm opt/kafka/config/server.properties # The entry point generates it, and replaces only its own.
mkdir -p etc/kafka/docker mnt/shared/config
cp "$here/run" etc/kafka/docker/run
# The group may write too, because OpenShift runs an image under any user id, in group 0.
for dir in opt/kafka/config etc/kafka/secrets var/lib/kafka/data conf data datalog; do
  mkdir -p "$dir"
  chmod 775 "$dir"
done
