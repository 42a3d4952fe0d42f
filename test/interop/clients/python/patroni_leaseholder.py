"""The application of cases/degraded_clients.ts for Patroni: `patroni_leaseholder.py URLS MEMBER_ID TTL CERTIFICATES`.

It makes the calls of a primary's HA loop through Patroni's own DCS class, without PostgreSQL. It keeps Patroni's default
TTL and timeouts, but runs the loop every 100 ms instead of every 10 s.
"""
import itertools
import os
import sys
import time

from patroni.dcs import get_dcs
from patroni.version import __version__

urls, member, folder = sys.argv[1].split(","), sys.argv[2], sys.argv[4]
protocol = urls[0].split(":")[0]
etcd3 = {"hosts": [url.split("//")[1] for url in urls], "protocol": protocol, "use_proxies": len(urls) == 1}
if protocol == "https":
    etcd3.update(cacert=f"{folder}/ca.crt", cert=f"{folder}/client.crt", key=f"{folder}/client.key")
timing = {"ttl": 30, "loop_wait": 10, "retry_timeout": 10}
dcs = get_dcs({"scope": f"db{os.getpid()}", "name": "primary", "etcd3": etcd3, **timing})
# Patroni chooses a member at random.
dcs._client.set_base_uri(urls[0])
dcs.get_cluster()
assert dcs.attempt_to_acquire_leader()
lease = dcs._lease
# The change of member makes Patroni rebuild its cache, which can then lack the leader key until a watch delivers it.
while dcs.get_cluster().leader is None:
    time.sleep(0.1)


def say(line):
    sys.stdout.write(line + "\n")
    sys.stdout.flush()


def run_cycle(number):
    cluster = dcs.get_cluster()
    if cluster.leader is None or cluster.leader.session != lease:
        say("lost")
    arguments = [None] if __version__ < "3.0.3" else [cluster, None]
    assert dcs.update_leader(*arguments), "update_leader has failed"
    assert dcs.touch_member({"xlog_location": number}), "touch_member has failed"


run_cycle(0)
assert dcs._client._base_uri == urls[0], "Patroni has left the first member"
# A load balancer chooses the member, so connections are opened until one is at the given member.
while dcs._client.call_rpc("/maintenance/status", {})["header"]["member_id"] != member:
    dcs._client.http.clear()
say(f"lease {lease}")
for number in itertools.count(1):
    try:
        run_cycle(number)
        say(f"served {time.time_ns() // 10**6}")
    except Exception as error:
        say(f"failed {time.time_ns() // 10**6} {error}")
    time.sleep(0.1)
