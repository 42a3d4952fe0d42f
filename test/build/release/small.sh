#!/bin/sh
# small.sh MEGABYTES PROGRAM...: runs a program and its children under this memory limit. Needs root. The exit status is
# the program's.
set -eu
memory=$1
shift
groups=/sys/fs/cgroup/memory limit=memory.limit_in_bytes
[ -d $groups ] || groups=/sys/fs/cgroup limit=memory.max
group=$groups/keelson-release-$$
mkdir "$group"
echo $((memory << 20)) >"$group/$limit"
status=0
sh -c 'echo $$ >"$0/cgroup.procs" && exec "$@"' "$group" "$@" || status=$?
rmdir "$group"
exit $status
