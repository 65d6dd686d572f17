"""Mock clusters, to view the page in states that are hard to reach."""

import json
import re
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

PAGE = Path(__file__).parents[2] / "cli/agent/src/http/page"

KEY = "a2V5"

Status = dict[str, Any]

KEYS = [
    {"key": "flags/dark-mode", "preview": "on", "bytes": 2, "ephemeral": False},
    {"key": "routes/shop", "preview": "<b>not bold</b> " * 3, "bytes": 3_790, "ephemeral": False},
    {"key": "services/web/web-1", "preview": "10.0.0.1:8080", "bytes": 13, "ephemeral": True},
]


def now() -> int:
    return round(time.time() * 1000)


def page() -> str:
    """Assembles the page from the working files, as `page.rs` does."""
    scripts = re.findall(r'"page/(\w+\.js)"', PAGE.with_suffix(".rs").read_text())
    parts = {
        "key": KEY,
        "now": str(now()),
        "style": (PAGE / "style.css").read_text(),
        "script": "".join((PAGE / name).read_text() for name in scripts),
    }
    html = (PAGE / "index.html").read_text()
    for name, part in parts.items():
        html = html.replace("{{" + name + "}}", part)
    return html


def member(number: int, state: str = "alive", minutes: float = 60, **more: Any) -> Status:
    links = {"neighbor": state == "alive", "source": number % 4 == 2, "subscriber": number % 5 == 3}
    return {
        "peer": f"10.0.{number // 200}.{number % 200 + 1}:7101#1797617858900",
        "incarnation": 0,
        "state": state,
        "changed": now() - round(minutes * 60_000),
        "links": links,
        **more,
    }


def message(number: int, reach: int, audience: int, text: str, **more: Any) -> Status:
    at = now() - 400 * (number + 1) ** 2
    origin = member(number % 3)["peer"]
    seen = {"reach": reach, "audience": audience, "members": audience, "grown": at + 300}
    return {"origin": origin, "sequence": 40 - number, "text": text, "at": at, **seen, **more}


def heard(number: int, text: str) -> Status:
    """A message of another node."""
    made = message(number, 2, 0, text)
    del made["audience"], made["members"]
    return made


def status(members: list[Status], messages: list[Status], **more: Any) -> Status:
    """A status in the form of `/updates`."""
    refused = dict.fromkeys(("foreign", "version", "label", "another_epoch"), 0)
    return {
        "version": "0.1.0",
        "cluster": "weather",
        "peer": member(0)["peer"],
        "started": now() - 3 * 86_400_000,
        "ready": True,
        "members": {it["peer"]: it for it in members},
        "messages": {f"{it['origin']} {it['sequence']}": it for it in messages},
        "totals": dict.fromkeys(
            ("sent", "unconfirmed", "delivered", "missed", "turned_away", "separations",
             "slow_clients", "refused_clients"), 0),
        "confirmations": dict.fromkeys(("met", "missed", "open", "refused"), 0),
        "absent": [],
        "seed_problems": [],
        "map": {"keys": len(KEYS), "bytes": 4_321, "capacity": 512 << 20, "changes": 3,
                "synchronized": more.get("ready", True), "full": False, "durable": True},
        "gauges": {"queue_depth": 17, "disk.free": 1_234_567_890, "load": 0.25},
        "services": {"subscriptions": 2, "published": 1_204, "topic_messages": 98_765,
                     "topic_messages_missed": 0, "queries_sent": 3, "queries_received": 41,
                     "handler_failures": 0},
        "placements": {},
        "protocols": {},
        "refused": {},
        "counters": {
            "incoming": {"datagrams": 123_456, "refused": refused},
            "outgoing": {"sent": 125_000, "lost": 0, "too_long": 0, "failures": {"no_room": 0}},
            "work": {"missed": 0},
        },
        **more,
    }  # fmt: skip


def well() -> Status:
    roles = ("web", "database", "web")
    members = [member(number, tags={"role": roles[number % 3]}) for number in range(12)]
    texts = ("invalidate cache v42", "deploy 2026-12-22.3 to all web servers", "hello")
    spread = [message(number, 12, 12, text) for number, text in enumerate(texts)]
    return status(members, [*spread, heard(4, "a message of another node")])


def troubled() -> Status:
    members = [member(number) for number in range(30)]
    members[7] = member(7, "failed", 2, name="database-2")
    members[21] = member(21, "suspected", 0.1)
    members[11] = member(11, "left", 55)
    members[3] = member(3, name="web-3", holds_back=True)
    members[4] = member(4, clock_offset_ms=86_400_000)
    text = "<b>not bold</b> " + "a long message " * 12
    spread = [
        message(0, 9, 27, "the newest message", prediction=14.2),
        message(1, 24, 27, text, prediction=26.8),
        message(2, 27, 27, "one that all have", prediction=27),
        message(3, 6, 6, "one without a confirmation", prediction=6, members=27),
    ]
    made = status(members, spread, refused={"no ping awaits this answer": 12})
    shares = {f"web-{it}": {"weight": min(it, 1), "shards": 256 * min(it, 1)} for it in range(17)}
    serving = {"held": 31, "missing": 0, "misplaced": 31, "sending": 16, "created": 0, "merged": 0}
    serving |= {"sent": 194, "sent_bytes": 97 << 20, "received": 241, "received_bytes": 88 << 20}
    carts = {"shards": 4096, "shares": shares, "refused": [members[5]]}
    made["placements"] = {"carts": {**carts, "serving": {**serving, "oversized": [7]}}}
    made["totals"] |= {"missed": 3, "unconfirmed": 1}
    made["counters"]["incoming"]["refused"]["label"] = 1_204
    return made


def large() -> Status:
    members = [member(number) for number in range(1500)]
    for it in members[250:]:
        it["links"] = dict.fromkeys(it["links"], False)
    return status(members, [])


def alone() -> Status:
    return status([member(0)], [], ready=False)


GROUPS = {"well": well, "troubled": troubled, "large": large, "alone": alone}


class Server(ThreadingHTTPServer):
    """Serves until it has ended."""

    daemon_threads = True

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.ended = threading.Event()


class Handler(BaseHTTPRequestHandler):
    """Serves the page of a mock cluster at `/GROUP/`."""

    server: Server

    def do_GET(self) -> None:
        _, group, path = self.path.split("/", 2)
        self.send_response(200)
        if path == "updates":
            self.send_header("Content-Type", "text/event-stream")
            self.end_headers()
            self.wfile.write(f"data: {json.dumps(GROUPS[group]())}\n\n".encode())
            self.wfile.flush()
            self.server.ended.wait()
            return
        if path.startswith("kv?"):
            self.end_headers()
            self.wfile.write(json.dumps({"items": KEYS}).encode())
            return
        policy = f"default-src 'none'; script-src 'nonce-{KEY}'; style-src 'nonce-{KEY}'; "
        self.send_header("Content-Security-Policy", policy + "connect-src 'self'; img-src data:")
        self.send_header("Content-Type", "text/html; charset=utf-8")
        self.end_headers()
        self.wfile.write(page().encode())

    def log_message(self, *_: Any) -> None:
        """Says nothing."""


@contextmanager
def serve() -> Iterator[str]:
    """Serves all mock clusters; returns their base URL."""
    server = Server()
    threading.Thread(target=server.serve_forever, daemon=True).start()
    try:
        yield f"http://127.0.0.1:{server.server_port}"
    finally:
        server.ended.set()
        server.shutdown()
