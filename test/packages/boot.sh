#!/usr/bin/env bash
# boot.sh CGROUP FOLDER: runs systemd in new namespaces, on an overlay of the root file system whose changes stay in
# memory. CGROUP is a new cgroup of version 2, the only one that systemd sees. FOLDER appears as /mnt.
set -euo pipefail
cgroup=$1 shared=$2

if (($$ != 1)); then
  echo $$ >"$cgroup/cgroup.procs"
  exec unshare --mount --pid --net --uts --ipc --cgroup --kill-child "$0" "$@"
fi

echo "process 1 has started"
umask 022
mkdir layers
mount -t tmpfs tmpfs layers
mkdir layers/{upper,work,root}
mount -t overlay overlay -o lowerdir=/,upperdir=layers/upper,workdir=layers/work layers/root
cd layers/root

# The kernel's settings are read-only. The machine's sockets, disks and terminals are out of reach.
mount -t proc proc proc
mount --bind -o ro proc/sys proc/sys
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs tmpfs tmp
mount -t tmpfs -o mode=755 tmpfs run
mount -t tmpfs -o mode=755 tmpfs dev
cp -a /dev/{null,zero,full,random,urandom} dev/
mount --bind -o ro "$shared" mnt
ip link set lo up

mkdir host
pivot_root . host
cd /
umount --lazy /host

# None of the machine's services may start. Only the journal runs.
for dir in /etc/systemd/system /{etc,lib}/systemd/system-generators /lib/systemd/system/*.wants; do
  if [[ -d $dir ]]; then mount -t tmpfs -o mode=755 tmpfs "$dir"; fi
done
ln -s ../systemd-journald.service /lib/systemd/system/sysinit.target.wants/
rm -f /etc/hosts /etc/resolv.conf
rm -f /usr/sbin/policy-rc.d # It could hide that a package starts its service.
echo "127.0.0.1 localhost $HOSTNAME" >/etc/hosts
touch /run/throwaway-machine

exec setpriv --bounding-set=-sys_module,-sys_time,-sys_boot,-sys_rawio,-syslog,-audit_control,-audit_read,-mac_admin \
  env -i container=kalda-test /lib/systemd/systemd --unit=multi-user.target
