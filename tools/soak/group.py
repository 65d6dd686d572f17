"""A cluster whose nodes broadcast their input, and what each of them has received."""

import select
import signal
import sys
import time
from collections import Counter
from pathlib import Path
from typing import Any

from agents import PATIENCE, STEP, Agents, Run

LENGTH = 1000
"""The length of a message. It fills a datagram, so each takes the same memory in a node."""

HISTORY = 600
"""A process must get the stored messages of an origin that has sent within this many seconds before
its start. Older ones may arrive at any time: nodes offer them for 15 minutes plus their pauses."""

BACKGROUND = ("suspected", "recovered", "history")
"""Events that happen without a fault: probes may be lost, and old messages arrive."""

QUIET = 5
"""After this many seconds without an event, the cluster counts as quiescent."""


def is_owed(run: Run, origin: Run) -> bool:
    """Whether a process must get the messages of an origin that has sent some."""
    return origin.sent[-1] > run.started - HISTORY


class Group(Agents):
    """Checks that each process prints the messages once and in order."""

    def __init__(self, command: Path, folder: Path, size: int, options: list[str]) -> None:
        self.command, self.options = command, options
        self.events: Counter[str] = Counter()
        self.latest = 0.0
        """When the latest event happened, except for those of the `BACKGROUND`."""
        self.suspicions: set[tuple[str, int]] = set()
        """The suspected processes with their incarnations."""
        super().__init__(folder, size)

    def command_line(self, number: int) -> list[str]:
        """The same for all nodes."""
        return [str(self.command), *self.options]

    def take(self, run: Run, event: dict[str, Any]) -> None:
        """Counts the event, and checks a message or a gap."""
        kind = event.get("change", event["event"])
        source = self.origin(event) if kind in ("message", "missed") else None
        counted = "history" if source and not is_owed(run, source) else kind
        self.events[counted] += 1
        if counted not in BACKGROUND:
            self.latest = time.monotonic()
        if kind == "suspected":
            self.suspicions.add((event["peer"], event.get("incarnation", 0)))
        elif kind == "message":
            origin, number = event["origin"], event["sequence"]
            due = run.next.get(origin, 0)
            if number != due or event["text"] != self.text(origin, number):
                self.problems.append(f"{run.peer} printed {event} instead of message {due}")
            run.next[origin] = number + 1
        elif kind == "missed":
            self._take_missed(run, source, event)

    def origin(self, event: dict[str, Any]) -> Run | None:
        """The process that has sent a message, unless that was a client."""
        return next((it for it in [*self.runs, *self.former] if it.peer == event["origin"]), None)

    def _take_missed(self, run: Run, source: Run | None, event: dict[str, Any]) -> None:
        """Only messages from before the start of a process may be missing."""
        origin, last = event["origin"], event["last"]
        is_earlier = source and source.sent[last] <= run.started
        if event["first"] != run.next.get(origin, 0) or not is_earlier:
            self.problems.append(f"{run.peer} lacks messages: {event}")
        run.next[origin] = last + 1

    def text(self, origin: str, number: int) -> str:
        """The text of a message."""
        return f"{origin} {number} ".ljust(LENGTH, ".")

    def send(self, number: int) -> None:
        """Lets a node broadcast a message, unless it does not run."""
        run = self.runs[number]
        if run.stopped_by is None and run.peer:
            assert run.process.stdin
            self._await_room(run.process.stdin.fileno(), run.peer)
            run.process.stdin.write(f"{self.text(run.peer, len(run.sent))}\n".encode())
            run.sent.append(time.monotonic())

    def _await_room(self, pipe: int, peer: str) -> None:
        """Exits if a node does not read its input."""
        room, end = select.poll(), time.monotonic() + PATIENCE
        room.register(pipe, select.POLLOUT)
        while not room.poll(0):
            if time.monotonic() > end:
                sys.exit(f"problem: {peer} has not read its input for {PATIENCE} s")
            self.watch(STEP)

    def stop(self, number: int, by: signal.Signals) -> None:
        """The node reads its latest message first."""
        self.watch(0.1)
        super().stop(number, by)

    def sent(self) -> int:
        """The number of messages so far."""
        return sum(len(run.sent) for run in [*self.runs, *self.former])

    def settle(self, dead: Run) -> float:
        """Waits until the cluster is quiet, all lists are correct, and all messages have arrived.

        Only `dead` may be missing for good. Returns the seconds until the latest event.
        """
        begin = time.monotonic()
        mistakes = ["the nodes are not quiet"]
        while mistakes and time.monotonic() < begin + PATIENCE:
            self.watch(1)
            if time.monotonic() > max(begin, self.latest) + QUIET:
                mistakes = self.mistakes(dead)
        self.problems += [f"after {PATIENCE} s: {mistake}" for mistake in mistakes]
        return max(0, self.latest - begin)

    def mistakes(self, dead: Run) -> list[str]:
        """The wrong lists of live nodes, and the messages that they lack.

        A replaced member is listed as `left` until it expires.

        A node must have the latest message of each origin within `HISTORY`. If that was killed,
        it must have the latest that another node has.
        """
        live, found = self.live(), []
        truth = {(run.peer, "alive") for run in live} | {(dead.peer, "failed")}
        replaced = {(run.peer, "left") for run in self.former if run.address not in self.addresses}
        for run in live:
            known = {(it["peer"], it["state"]) for it in self.ask(run)["members"]} - replaced
            if known != truth:
                found.append(f"{run.peer} has a wrong member list: {known ^ truth}")
        for origin in [*self.runs, *self.former]:
            sent = len(origin.sent)
            if origin.stopped_by == signal.SIGKILL:
                sent = max(run.next.get(origin.peer, 0) for run in live)
            for run in live:
                has = run.next.get(origin.peer, 0)
                if run is not origin and has < sent and is_owed(run, origin):
                    found.append(f"{run.peer} has {has} of {sent} messages of {origin.peer}")
        return found
