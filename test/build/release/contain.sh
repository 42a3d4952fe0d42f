#!/bin/sh
# contain.sh ROOT: starts the server in the files of a container image, as a container would: as the user `nobody`, and
# read-only except for /data. Runs as process 1 of new namespaces.
set -eu
root=$1
mkdir -p "$root/dev" "$root/proc"
touch "$root/etc/hosts"
mount --bind "$root" "$root"
mount --rbind /dev "$root/dev"
mount --bind /etc/hosts "$root/etc/hosts"
mount -o remount,bind,ro "$root"
mount -t tmpfs -o mode=1777 tmpfs "$root/data"
mount -t proc proc "$root/proc"
exec sh "$(dirname "$0")/serve.sh" unshare --root="$root" --wd=/data --setgid=65534 --setuid=65534 /usr/local/bin/keelson
