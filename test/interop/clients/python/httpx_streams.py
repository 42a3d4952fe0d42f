"""Threads, and large uploads beside a watch, on one HTTP/2 connection: httpx_streams.py HOST PORT."""

import asyncio
import base64
import sys
from concurrent.futures import ThreadPoolExecutor

import httpx

URL = f"http://{sys.argv[1]}:{sys.argv[2]}"
PUT = {"key": "YQ==", "value": base64.b64encode(bytes(200_000)).decode()}


async def put(client, count):
    puts = asyncio.gather(*(client.post("/v3/kv/put", json=PUT) for _ in range(count)))
    statuses = [response.status_code for response in await asyncio.wait_for(puts, 60)]
    assert statuses == [200] * count, statuses
    print("ok", count)


def put_from_threads():
    """httpx fails some of these if the member lets it send them in parallel."""
    with httpx.Client(base_url=URL, http1=False, http2=True, timeout=20, trust_env=False) as client:
        client.post("/v3/lease/keepalive", json={"ID": 1})
        with ThreadPoolExecutor(8) as threads:
            responses = threads.map(lambda _: client.post("/v3/kv/put", json={"key": "YQ=="}), range(600))
            assert all(response.is_success for response in responses)
    print("ok threads")


async def main():
    async with httpx.AsyncClient(base_url=URL, http1=False, http2=True, timeout=None, trust_env=False) as client:
        async with client.stream("POST", "/v3/watch", json={"create_request": {"key": "Yg=="}}) as watch:
            # The last count is above the 100 streams that httpx opens at most.
            for count in [1, 16, 150]:
                await put(client, count)
            # A task that reads the watch also reads the window updates of the uploads.
            reader = asyncio.create_task(watch.aread())
            for _ in range(20):
                await put(client, 1)
            reader.cancel()


put_from_threads()
asyncio.run(main())
