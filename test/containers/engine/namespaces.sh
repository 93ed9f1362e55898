#!/usr/bin/env bash
# namespaces.sh COMMAND...: runs a command in new namespaces, in which a container engine cannot change the machine.
# ENGINE_CGROUPS lists new cgroups, ENGINE_PACKAGES holds unpacked packages, and ENGINE_STATE takes what is written.
set -euo pipefail

if (($$ != 1)); then
  while read -r cgroup; do
    for file in cpuset.cpus cpuset.mems; do # A new cpuset is empty, and admits no process.
      if [[ -e $cgroup/$file ]]; then cat "$cgroup/../$file" >"$cgroup/$file"; fi
    done
    echo $$ >"$cgroup/cgroup.procs"
  done <<<"${ENGINE_CGROUPS:?}"
  exec unshare --net --mount --pid --uts --ipc --cgroup --fork --kill-child --mount-proc "$0" "$@"
fi

state=${ENGINE_STATE:?}
for dir in etc usr; do
  mkdir -p "$state/$dir"/{upper,work}
  mount -t overlay overlay "/$dir" \
    -o "lowerdir=${ENGINE_PACKAGES:?}/$dir:/$dir,upperdir=$state/$dir/upper,workdir=$state/$dir/work"
done
# containerd writes to /opt, where the machine may also keep programs that the test needs.
mkdir -p "$state"/opt/{upper,work}
mount -t overlay overlay /opt -o "lowerdir=/opt,upperdir=$state/opt/upper,workdir=$state/opt/work"
for dir in var/lib var/log var/cache; do
  mkdir -p "$state/$dir"
  mount --bind "$state/$dir" "/$dir"
done
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /dev/shm

hostname engine
ip link set lo up
rm -f /etc/resolv.conf /etc/hosts
echo 'nameserver 127.0.0.1' >/etc/resolv.conf
echo '127.0.0.1 localhost engine' >/etc/hosts

# The engine sees only its own cgroups, and can write only the sysctls of its network.
umount --recursive --lazy /sys
mount -t sysfs -o ro sysfs /sys
mount -t tmpfs tmpfs /sys/fs/cgroup
while IFS=: read -r _ controllers _; do
  case $controllers in
    '') continue ;;
    name=*) options=none,$controllers ;;
    *) options=$controllers ;;
  esac
  mkdir "/sys/fs/cgroup/${controllers#name=}"
  mount -t cgroup -o "$options" cgroup "/sys/fs/cgroup/${controllers#name=}"
done </proc/self/cgroup
# On a busy machine, a new cgroup gets as much CPU as one thread, and all containers together a part of that.
for cgroup in /sys/fs/cgroup/cpu*; do
  [[ -e $cgroup/cpu.shares ]] || continue
  mkdir "$cgroup/docker"
  echo 10240 | tee "$cgroup/cpu.shares" >"$cgroup/docker/cpu.shares"
done
for dir in kernel vm fs; do
  mount --bind -o ro "/proc/sys/$dir" "/proc/sys/$dir"
done
mount --make-rshared /

# This shell remains process 1, which must collect the orphans.
PATH=$PATH:/usr/sbin "$@" &
wait $!
