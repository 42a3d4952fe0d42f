"""Uploads that a server refuses before their end: httpx_client.py HOST PORT.

httpx reads no response before it has sent the whole body, so on HTTP/2 it needs window for all of it.
"""

import sys

import httpx

URL = f"http://{sys.argv[1]}:{sys.argv[2]}"
# The body exceeds every limit on requests, and the flow-control windows of a stream and of its connection.
CHUNKS = [b" " * (64 << 10)] * 384
LENGTH = {"content-length": str(sum(map(len, CHUNKS)))}
JSON = {"content-type": "application/json"}

UPLOADS = [
    ("POST", "/etcdserverpb.KV/Put", {"content-type": "application/proto"}, 429),
    ("POST", "/etcdserverpb.KV/Put", JSON, 429),
    ("POST", "/etcdserverpb.KV/Put", {"content-type": "text/plain"}, 415),
    ("POST", "/keelson.v1.Watch/Watch", {"content-type": "application/connect+proto"}, 200),
    ("POST", "/v3/kv/put", JSON, 429),
    ("POST", "/v3/kv/put", {"origin": "http://other.example"}, 403),
    ("PUT", "/kv/a", {}, 413),
    ("POST", "/nothing", {}, 404),
]

for version in ["HTTP/2", "HTTP/1.1"]:
    is_http2 = version == "HTTP/2"
    with httpx.Client(base_url=URL, http1=not is_http2, http2=is_http2, timeout=20, trust_env=False) as client:
        for method, path, headers, status in UPLOADS:
            response = client.request(method, path, headers=headers | LENGTH, content=iter(CHUNKS))
            seen = (response.http_version, response.status_code)
            assert seen == (version, status) and response.text, (path, headers, seen, response.text)
            assert client.get("/version").status_code == 200
            print("ok", version, method, path, status)
