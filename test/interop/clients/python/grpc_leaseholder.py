"""The application of cases/degraded_clients.ts for grpcio: `grpc_leaseholder.py URLS MEMBER_ID TTL CERTIFICATES`."""
import pathlib
import sys
import threading
import time

import grpc
from aetcd import rpc  # Only for its generated messages and stubs.

urls, member, ttl, folder = sys.argv[1:]
target = "ipv4:" + ",".join(url.split("//")[1] for url in urls.split(","))
if urls.startswith("https"):
    files = (pathlib.Path(folder, name).read_bytes() for name in ["ca.crt", "client.key", "client.crt"])
    # grpcio would otherwise look for the whole list of addresses in the certificate, which all members share.
    name = ("grpc.ssl_target_name_override", urls.split(",")[0].split("//")[1])
    channel = grpc.secure_channel(target, grpc.ssl_channel_credentials(*files), [name])
else:
    channel = grpc.insecure_channel(target)
kv, leases = rpc.KVStub(channel), rpc.LeaseStub(channel)
lease = leases.LeaseGrant(rpc.LeaseGrantRequest(TTL=int(ttl))).ID
period = int(ttl) / 3


def say(line):
    sys.stdout.write(line + "\n")
    sys.stdout.flush()


def renew():
    return next(leases.LeaseKeepAlive(iter([rpc.LeaseKeepAliveRequest(ID=lease)]), timeout=period))


def keep_alive():
    """grpcio knows nothing of leases. This renews three times per TTL, and does not repeat a renewal that fails."""
    while True:
        start = time.monotonic()
        try:
            renew()
        except grpc.RpcError as error:
            say(f"lease error: {error.details()}")
        time.sleep(max(0, start + period - time.monotonic()))


assert renew().header.member_id == int(member), "grpcio has not connected to its first address"
say(f"lease {lease}")
threading.Thread(target=keep_alive, daemon=True).start()
while True:
    try:
        kv.Put(rpc.PutRequest(key=b"grpcio"), timeout=20)
        say(f"served {time.time_ns() // 10**6}")
    except grpc.RpcError as error:
        say(f"failed {time.time_ns() // 10**6} {error.details()}")
    time.sleep(0.1)
