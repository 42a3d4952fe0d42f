"""The application of cases/degraded_clients.ts for etcd3gw: `gateway_leaseholder.py URL MEMBER_ID TTL CERTIFICATES`."""
import sys
import time
from urllib.parse import urlparse

from etcd3gw.client import Etcd3Client

url, member, ttl, folder = urlparse(sys.argv[1]), sys.argv[2], int(sys.argv[3]), sys.argv[4]
files = {"ca_cert": f"{folder}/ca.crt", "cert_cert": f"{folder}/client.crt", "cert_key": f"{folder}/client.key"}
tls = files if url.scheme == "https" else {}
client = Etcd3Client(url.hostname, url.port, url.scheme, timeout=20, api_path="/v3/", **tls)
# A proxy or CA bundle of the environment would override these settings.
client.session.trust_env = False
assert client.status()["header"]["member_id"] == member, "etcd3gw has not reached the first member"
lease, renewed = client.lease(ttl), time.monotonic()
print(f"lease {lease.id}", flush=True)
while True:
    try:
        # It renews three times per TTL, and does not repeat a renewal that fails.
        if time.monotonic() > renewed + ttl / 3:
            renewed = time.monotonic()
            lease.refresh()
        client.put("etcd3gw", "")
        print(f"served {time.time_ns() // 10**6}", flush=True)
    except Exception as error:
        print(f"failed {time.time_ns() // 10**6} {error!r}", flush=True)
    time.sleep(0.1)
