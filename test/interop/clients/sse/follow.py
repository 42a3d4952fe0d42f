"""Follows a watch with a Python library, and prints each event's name and data. Neither library reconnects by itself."""

import sys
import time

import httpx
import httpx_sse
import requests
import sseclient

library, url = sys.argv[1:]


def with_httpx_sse(headers):
    with httpx.Client() as client, httpx_sse.connect_sse(client, "GET", url, headers=headers) as source:
        yield from source.iter_sse()


def with_sseclient(headers):
    with requests.get(url, stream=True, headers=headers) as response:
        yield from sseclient.SSEClient(response).events()


events = {"httpx-sse": with_httpx_sse, "sseclient-py": with_sseclient}[library]
position = ""
while True:
    try:
        for event in events({"Last-Event-ID": position}):
            print(f"event:{event.event} {event.data}", flush=True)
            position = event.id or position
    except (httpx.TransportError, requests.RequestException) as error:
        print(repr(error), flush=True)
    time.sleep(1)
