"""A service beside an agent: it registers, watches its peers, answers a query and broadcasts.

The service reconnects when its agent restarts. It exits when another instance takes over its query.
An instance takes over only on its first connection, so an old one cannot evict its replacement. If
the new instance connects first after a restart of the agent, stop the old instance yourself.

Usage: RUMORMILL_HTTP_TOKEN=... python3 service.py http://127.0.0.1:8080 web-1 10.0.0.1:80
"""

import json
import os
import sys
import time
from collections.abc import Callable, Iterator
from queue import Queue
from threading import Thread
from typing import Any

import requests
from requests.exceptions import ChunkedEncodingError

# The errors of an agent that is down, is not ready, or has died in the middle of a stream.
UNAVAILABLE = (ConnectionError, requests.ConnectionError, requests.Timeout, ChunkedEncodingError)

if len(sys.argv) != 4 or "RUMORMILL_HTTP_TOKEN" not in os.environ:
    sys.exit(__doc__)
agent, name, address = sys.argv[1:]
http = requests.Session()
http.headers["Authorization"] = f"Bearer {os.environ['RUMORMILL_HTTP_TOKEN']}"

peers: dict[str, str] = {}
may_take_over = True
exit_status: Queue[int | str] = Queue()


def call(method: str, path: str, **options: Any) -> requests.Response:
    response = http.request(method, agent + path, timeout=30, **options)
    if response.ok or response.status_code == 504:  # 504: sent, but not confirmed
        return response
    # 409: another connection still answers the query.
    is_temporary = response.status_code >= 500 or response.status_code == 409
    failure = ConnectionError if is_temporary else RuntimeError
    raise failure(f"{method} {path}: {response.status_code} {response.text.strip()}")


def events(path: str) -> Iterator[Any]:
    with call("GET", path, stream=True) as stream:
        for line in stream.iter_lines(chunk_size=None):
            if line.startswith(b"data: "):
                yield json.loads(line[6:])
    raise ConnectionError("the agent has closed the stream")


def register() -> None:
    while True:
        call("PUT", f"/kv/services/web/{name}", params={"ttl_ms": 5000}, data=address)
        time.sleep(1)


def watch_peers() -> None:
    """Follows the registry, but keeps the last reliable list while the agent is down or cut off."""
    global peers
    latest: dict[str, str] = {}
    is_fresh = False
    for event in events("/watch?prefix=services/web/&freshness"):
        match event["event"]:
            case "put":
                latest[event["key"]] = event.get("text", "")
            case "delete":
                latest.pop(event["key"], None)
            case "stale":
                is_fresh = False
                print(f"keeping {len(peers)} peers: {event['reason']}", flush=True)
            case "fresh":
                is_fresh = True
        if is_fresh:
            for key in sorted({key for key, _ in peers.items() ^ latest.items()}):
                print(f"{key}: {latest.get(key, 'gone')}", flush=True)
            peers = dict(latest)


def answer_queries() -> None:
    """Takes over only once, so that an instance that reconnects cannot evict its replacement."""
    global may_take_over
    for event in events("/respond/address?take_over" if may_take_over else "/respond/address"):
        if event["event"] == "responding":
            may_take_over = False
        elif event["event"] == "query":
            http.post(f"{agent}/reply/{event['id']}", data=address, timeout=30)  # 404 if too late
        elif event.get("replaced"):
            print("another instance has taken over", flush=True)
            exit_status.put(0)
            return


def announce() -> None:
    sent = call("POST", "/messages", params={"all": True}, data=f"{name} is up").json()
    print(f"announced to {sent['have']} of {sent['of']} members", flush=True)


def keep_trying(task: Callable[[], None]) -> None:
    """Restarts a task while the agent is unavailable. Any other error stops the service."""
    while True:
        try:
            task()
            return
        except UNAVAILABLE as error:
            print(f"{task.__name__}: {error}; retrying", file=sys.stderr)
            time.sleep(1)
        except Exception as error:
            exit_status.put(f"{task.__name__}: {error!r}")
            return


for task in (register, watch_peers, answer_queries, announce):
    Thread(target=keep_trying, args=[task], daemon=True).start()
sys.exit(exit_status.get())
