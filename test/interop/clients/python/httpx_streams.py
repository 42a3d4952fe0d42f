"""Large uploads beside a watch, on one HTTP/2 connection: httpx_streams.py HOST PORT."""

import asyncio
import base64
import sys

import httpx

URL = f"http://{sys.argv[1]}:{sys.argv[2]}"
PUT = {"key": "YQ==", "value": base64.b64encode(bytes(200_000)).decode()}


async def put(client, count):
    puts = asyncio.gather(*(client.post("/v3/kv/put", json=PUT) for _ in range(count)))
    statuses = [response.status_code for response in await asyncio.wait_for(puts, 60)]
    assert statuses == [200] * count, statuses
    print("ok", count)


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


asyncio.run(main())
