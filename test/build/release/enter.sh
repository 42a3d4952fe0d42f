#!/bin/sh
# enter.sh ROOT PROGRAM...: runs a program with ROOT, a Debian or a container image, as its root file system. The parent
# of the working directory keeps its path, and the process ID stays the same. Needs root.
set -eu
if [ "$1" != inside ]; then exec unshare --mount sh "$0" inside "$@"; fi
root=$2
shift 2
place=$(dirname "$PWD")
mkdir -p "$root$place" "$root/dev" "$root/proc"
touch "$root/etc/hosts"
mount --rbind /dev "$root/dev"
mount --rbind /proc "$root/proc"
mount --bind /etc/hosts "$root/etc/hosts"
mount --bind "$place" "$root$place"
exec unshare --root="$root" --wd="$PWD" "$@"
