"""Requests to control sockets, whose responses arrive while the nodes are watched."""

import json
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from agents import Agents, Run

Take = Callable[[Any], bool]
"""Handles a line of a response, or None at its premature end. Returns whether more is to come."""


def follow(
    agents: Agents,
    run: Run,
    request: dict[str, Any],
    take: Take,
    is_justified: Callable[[str], bool] = lambda _: False,
) -> None:
    """Sends a request. Only a node that is disturbed meanwhile may refuse it, or hang up.

    An error that `is_justified` counts as a response.
    """
    begin, client, rest = time.monotonic(), agents.connect(run, request), b""

    def read() -> None:
        nonlocal rest
        text = b""
        with suppress(ConnectionResetError):
            text = client.recv(1 << 20)
        *lines, rest = (rest + text).split(b"\n")
        for line in map(json.loads, lines) if text else [{"error": "the connection has ended"}]:
            is_refused = "error" in line and not is_justified(line["error"])
            has_failed = is_refused or line.get("event") == "end"
            if has_failed and run.is_undisturbed(begin):
                agents.problems.append(f"{run.peer} responded to {request!s:.200} with {line}")
            if not take(None if has_failed else line) or has_failed:
                agents.selector.unregister(client)
                client.close()
                return

    agents.handle(client.fileno(), read)


def call(
    agents: Agents,
    run: Run,
    request: dict[str, Any],
    take: Callable[[Any], None],
    is_justified: Callable[[str], bool] = lambda _: False,
) -> None:
    """As `follow`, for a response of one line."""

    def take_once(line: Any) -> bool:
        take(line)
        return False

    follow(agents, run, request, take_once, is_justified)
