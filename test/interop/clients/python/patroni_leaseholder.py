"""The application of cases/degraded_clients.ts for Patroni: `patroni_leaseholder.py URLS MEMBER_ID TTL CERTIFICATES`.

It makes the calls of a primary's HA loop through Patroni's own DCS class, without PostgreSQL. It keeps Patroni's default
TTL and timeouts, but runs the loop every 100 ms instead of every 10 s.
"""
import itertools
import sys
import time

from patroni.dcs import get_dcs

urls, folder = sys.argv[1].split(","), sys.argv[4]
protocol = urls[0].split(":")[0]
etcd3 = {"hosts": [url.split("//")[1] for url in urls], "protocol": protocol}
if protocol == "https":
    etcd3.update(cacert=f"{folder}/ca.crt", cert=f"{folder}/client.crt", key=f"{folder}/client.key")
dcs = get_dcs({"scope": "db", "name": "primary", "ttl": 30, "loop_wait": 10, "retry_timeout": 10, "etcd3": etcd3})
# Patroni chooses a member at random.
dcs._client.set_base_uri(urls[0])
assert dcs.attempt_to_acquire_leader()
lease = dcs._lease


def say(line):
    sys.stdout.write(line + "\n")
    sys.stdout.flush()


def run_cycle(number):
    cluster = dcs.get_cluster()
    if cluster.leader is None or cluster.leader.session != lease:
        say("lost")
    assert dcs.update_leader(cluster, None), "update_leader has failed"
    assert dcs.touch_member({"xlog_location": number}), "touch_member has failed"


run_cycle(0)
assert dcs._client._base_uri == urls[0], "Patroni has left the first member"
say(f"lease {lease}")
for number in itertools.count(1):
    try:
        run_cycle(number)
        say(f"served {time.time_ns() // 10**6}")
    except Exception as error:
        say(f"failed {time.time_ns() // 10**6} {error}")
    time.sleep(0.1)
