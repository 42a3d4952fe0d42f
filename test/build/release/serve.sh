#!/bin/sh
# serve.sh PROGRAM...: starts a server with the flags in SERVER_FLAGS, and puts and gets a key with the same program.
# With SERVER_LOAD, it also runs a load for that time. It runs as process 1 of new namespaces with their own network, so
# everything that it has started ends with it.
set -eu
ip link set lo up
"$@" $SERVER_FLAGS &
tries=0
until "$@" put greeting hello; do
  tries=$((tries + 1))
  [ $tries -lt 20 ]
  sleep 0.5
done
[ "$("$@" get greeting --print-value-only)" = hello ]
# Passwords are hashed by threads, which start from files of their own inside the executable.
"$@" user add ann:secret
if [ -n "${SERVER_LOAD:-}" ]; then
  "$@" bench --duration "$SERVER_LOAD"
  # Nothing is lost, and the same process still serves.
  [ "$("$@" get greeting --print-value-only)" = hello ]
  kill -0 $!
fi
