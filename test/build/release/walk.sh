# Uses a package as an operator would: installs it, starts the service, uses it, upgrades it while it serves, and
# removes it. INSTALL and REMOVE are the commands of the system's package manager.
is_running() { systemctl is-active --quiet keelson; }
main_process() { systemctl show --property MainPID --value keelson; }

# An existing etcd stays installed, and Keelson never calls it.
for program in etcd etcdctl etcdutl; do
  printf '#!/bin/sh\nexit 9\n' >/usr/local/bin/$program
  chmod 755 /usr/local/bin/$program
done

$INSTALL /release/package
[ "$(command -v etcd)" = /usr/local/bin/etcd ]
[ -e /usr/share/man/man1/keelson-put.1.gz ]
if is_running; then exit 1; fi
# Returns when the server says that it is ready.
systemctl start keelson
[ "$(stat --format '%U %a' /var/lib/keelson)" = "keelson 700" ]
[ "$(ps --no-headers -o user -p "$(main_process)")" = keelson ]
keelson put greeting hello

# An upgrade does not touch the process; the next restart takes the new executable.
before=$(main_process)
$INSTALL /release/package
[ "$(main_process)" = "$before" ]
[ "$(keelson get greeting --print-value-only)" = hello ]
keelson put greeting again
# The old process must still find the modules that it has not loaded yet, such as its threads for passwords.
keelson user add ann:secret
keelson snapshot save /tmp/snapshot.db
systemctl restart keelson
[ "$(main_process)" != "$before" ]
[ "$(keelson get greeting --print-value-only)" = again ]

$REMOVE keelson
if is_running; then exit 1; fi
[ -d /var/lib/keelson/member ]
