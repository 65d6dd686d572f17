"""A cluster in which all ready nodes keep sending, judged by what its processes print."""

import signal
import time
from abc import ABC
from collections import defaultdict
from dataclasses import dataclass, field
from math import inf
from pathlib import Path
from random import Random
from typing import Any

from agents import STEP, Agents, Run
from control import call

INTERVAL = 0.05
"""The seconds between two messages."""

LENGTHS = (50, 50, 1000, 5000)
"""The last takes several datagrams."""

WITHIN_MS = (None, None, 3000)
"""A third of the messages is confirmed, with this timeout."""


@dataclass(eq=False)
class Message:
    """A message that a node was asked to send."""

    sender: Run
    text: str
    begin: float = field(default_factory=time.monotonic)
    end: float = inf
    """When the response arrived."""
    response: Any = None
    receivers: set[Run] = field(default_factory=set)
    """The processes that have printed it."""
    paused: set[Run] = field(default_factory=set)
    """The processes that were paused from the request to the response."""

    def __str__(self) -> str:
        return f"{self.text.rstrip('.')} of {self.sender.peer}"

    def confirmation(self) -> Any:
        """Its outcome and counts, or None."""
        return self.response and self.response.get("proven")

    def is_due(self, run: Run) -> bool:
        """Whether it was accepted while the process was ready, which has not printed it yet."""
        is_accepted = bool(self.response or self.receivers)
        has_it = run is self.sender or run in self.receivers
        return is_accepted and run.ready < self.begin and not has_it

    def holders(self) -> int:
        """The nodes that can have had it at the response. Later processes get it, too."""
        runs = {self.sender} | self.receivers - self.paused
        return len({run.node for run in runs if run.started < self.end})


class Traffic(Agents, ABC):
    """Messages flow whenever the nodes are watched."""

    def __init__(self, folder: Path, size: int) -> None:
        self.messages: dict[str, Message] = {}
        """By their texts."""
        self.random = Random(1)
        self.due = 0.0
        """When to send the next one."""
        self.latest: defaultdict[tuple[Run, str], int] = defaultdict(lambda: -1)
        """For a process and an origin, the number of the latest message."""
        super().__init__(folder, size)

    def watch(self, seconds: float) -> None:
        """Lets the ready nodes send in turn meanwhile."""
        end = time.monotonic() + seconds
        while (now := time.monotonic()) < end:
            if now > self.due and (ready := self.ready()):
                self.due = now + INTERVAL
                self.send(self.random.choice(ready), self.random.choice(WITHIN_MS))
            super().watch(STEP)

    def send(self, run: Run, within_ms: int | None) -> Message:
        """Lets a node send. With a timeout, all live members are to confirm the message."""
        text = f"message {len(self.messages)}".ljust(self.random.choice(LENGTHS), ".")
        message = Message(run, text)
        self.messages[message.text] = message

        def take(response: Any) -> None:
            message.response, message.end = response, time.monotonic()

        wanted = {"wanted": {"share": 1, "within_ms": within_ms}} if within_ms else {}
        call(self, run, {"send": {"text": message.text, **wanted}}, take)
        return message

    def take(self, run: Run, event: dict[str, Any]) -> None:
        """Checks a message, and that no running process is given up."""
        if event["event"] == "message":
            self._take_message(run, event)
        elif event.get("change") in ("failed", "left"):
            running = [it.peer for it in self.runs if it.stopped_by != signal.SIGTERM]
            if event["peer"] in running:
                self.problems.append(f"the cluster has split: {run.peer} printed {event}")

    def _take_message(self, run: Run, event: dict[str, Any]) -> None:
        origin, message = event["origin"], self.messages.get(event["text"])
        if not message or message.sender.peer != origin:
            self.problems.append(f"{run.peer} printed what was not sent: {event!s:.200}")
            return
        if run in message.receivers or event["sequence"] <= self.latest[run, origin]:
            self.problems.append(f"{run.peer} printed {message} twice, or out of order")
        message.receivers.add(run)
        self.latest[run, origin] = event["sequence"]

    def await_delivery(self, runs: list[Run]) -> None:
        """The processes must print all messages so far that are due."""
        messages = list(self.messages.values())
        self.wait(
            lambda: [f"{run.peer} lacks {it}" for run in runs for it in messages if it.is_due(run)]
        )

    def await_responses(self, messages: list[Message]) -> None:
        """Each request must end."""
        self.wait(lambda: [f"{it} has no response" for it in messages if it.end == inf])

    def wrong_lists(self) -> list[str]:
        """The nodes that are not ready, or do not list exactly the running processes as live."""
        truth, ready = {run.peer for run in self.runs}, self.ready()
        found = [f"node {run.node} has not become ready" for run in self.runs if run not in ready]
        for run in ready:
            status = self.ask(run)
            known = {it["peer"] for it in status["members"] if it["state"] == "alive"}
            if known != truth or not status["ready"]:
                found.append(f"{run.peer} is not ready, or wrong about {known ^ truth}")
        return found

    def false_confirmations(self, messages: list[Message]) -> list[str]:
        """Those that count more nodes than have printed the message, or too few for `met`."""
        return [
            f"{it.holders()} nodes had {it}, but its confirmation is {reach}"
            for it in messages
            if (reach := it.confirmation())
            and (
                reach["have"] > it.holders()
                or (reach["outcome"] == "met" and reach["have"] < reach["of"])
            )
        ]
