#!/bin/bash
# The application of cases/degraded_clients.ts for commands: `leaseholder.sh PROGRAM URLS MEMBER_ID TTL CERTIFICATES`.
command=($1 --endpoints "$2") member=$3 ttl=$4
[[ $2 == https* ]] && command+=(--cacert "$5/ca.crt" --cert "$5/client.crt" --key "$5/client.key")
read -r _ lease _ < <("${command[@]}" lease grant "$ttl")

# A load balancer chooses the member, so the command is started until it renews at the given one.
while true; do
  exec 3< <(exec setpriv --pdeathsig KILL "${command[@]}" lease keep-alive "$lease" -w json)
  read -r renewal <&3 || exit 1
  [[ $renewal == *"$member"* ]] && break
  kill $!
done
{ cat <&3 >/dev/null; echo lost; } &

echo "lease $((16#$lease))"
while sleep 0.25; do
  error=$("${command[@]}" put commands "" 2>&1) && echo "served $(date +%s%3N)" || echo "failed $(date +%s%3N)" $error
done
