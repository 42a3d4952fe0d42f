#!/bin/sh
# boot.sh FOLDER: starts systemd on a copy of this machine that exists in memory only, and runs FOLDER/walk.sh in it, with the
# variables in FOLDER/commands. The folder is /release there, and gets walk.log. Processes, devices, network and cgroups are its
# own. Needs root. The status is that of walk.sh.
set -eu

# Outside the namespaces: create a cgroup, which becomes the root of the hierarchy that systemd sees.
if [ $$ != 1 ]; then
  cgroups=/sys/fs/cgroup
  [ -e $cgroups/cgroup.controllers ] || cgroups=$cgroups/systemd
  group=$cgroups/keelson-release-$$
  mkdir "$group"
  status=0
  sh -c 'echo $$ >"$0/cgroup.procs" && exec unshare --cgroup --fork --ipc --mount --net --pid --uts sh "$@"' \
    "$group" "$0" "$1" || status=$?
  find "$group" -depth -type d -exec rmdir {} \;
  exit $status
fi

# The rest runs inside the namespaces, as process 1.
memory=$1/memory
root=$memory/root
mkdir "$memory"
mount -t tmpfs tmpfs "$memory"
mkdir "$memory/changes" "$memory/work" "$root"
mount -t overlay overlay -o "lowerdir=/,upperdir=$memory/changes,workdir=$memory/work" "$root"
mkdir -p "$root/release"
mount --bind "$1" "$root/release"
mount -t proc proc "$root/proc"
mount --bind "$root/proc/sys" "$root/proc/sys"
mount -o remount,bind,ro "$root/proc/sys"
mount -t sysfs -o ro sysfs "$root/sys"
mount -t tmpfs tmpfs "$root/run"
mount -t tmpfs tmpfs "$root/dev"
for device in full null random tty urandom zero; do
  touch "$root/dev/$device"
  mount --bind "/dev/$device" "$root/dev/$device"
done
mkdir "$root/dev/pts" "$root/dev/shm"
mount -t devpts -o newinstance,ptmxmode=0666 devpts "$root/dev/pts"
ln -s pts/ptmx "$root/dev/ptmx"
if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
  mount -t cgroup2 cgroup2 "$root/sys/fs/cgroup"
else
  mount -t tmpfs tmpfs "$root/sys/fs/cgroup"
  mkdir "$root/sys/fs/cgroup/systemd"
  mount -t cgroup -o none,name=systemd cgroup "$root/sys/fs/cgroup/systemd"
fi
ip link set lo up

cat >"$root/etc/systemd/system/walk.service" <<'EOF_UNIT'
[Unit]
DefaultDependencies=no
SuccessAction=exit-force
FailureAction=exit-force
FailureActionExitStatus=1

[Service]
Type=oneshot
EnvironmentFile=/release/commands
ExecStart=/bin/sh -eux /release/walk.sh
StandardOutput=file:/release/walk.log
StandardError=file:/release/walk.log
EOF_UNIT

# From here on, no real file is reachable except those in FOLDER.
cd "$root"
pivot_root . run
umount -l run
exec env -i container=keelson "PATH=$PATH" /lib/systemd/systemd --unit=walk.service
