"""Puts and deletes keys of the map, and checks what the replicas hold in the end."""

import json
import time
from collections import defaultdict
from dataclasses import dataclass, field
from math import inf
from random import Random
from typing import Any

from agents import Agents, Run
from control import call
from service import Service

PREFIX = "soak/"

WANTED = {"share": 0.75, "within_ms": 10_000}
"""Three quarters include a node that is never killed."""

REQUIREMENTS: dict[str, dict[str, Any]] = {
    "local": {"local": True},
    "plain": {},
    "confirmed": {"wanted": WANTED},
    "stored": {"wanted": {**WANTED, "stored": True, "tags": {"disk": "yes"}}},
}

ROUNDS_PER_KEY = 2
"""Keys go out of use, so that later writes do not hide a lost one."""

KEYS_IN_USE = 5

RESOLUTION = 0.01
"""Writes that are closer than this many seconds may have their timestamps in any order."""


@dataclass
class Write:
    """A put, or a delete without a value."""

    run: Run
    value: str | None
    requirement: str
    begin: float = field(default_factory=time.monotonic)
    end: float = inf
    is_met: bool = False
    """Whether it was made, and any requirement is met."""

    def must_last(self, is_from_disks: bool) -> bool:
        """Whether only another write may undo it."""
        if is_from_disks:
            return self.is_met and self.requirement == "stored"
        return self.is_met and (self.requirement != "local" or self.run.stopped_by is None)


class Writes(Service):
    """All nodes share a clock, so a write wins over those that ended before its begin."""

    interval = 1
    expected = (
        *(f"{it} {kind}" for it in REQUIREMENTS for kind in ("puts", "deletes")),
        "conflicts",
    )

    def __init__(self, agents: Agents, random: Random) -> None:
        super().__init__(agents, random)
        self.rounds = 0
        self.history: defaultdict[str, list[Write]] = defaultdict(list)

    def operate(self, ready: list[Run]) -> None:
        """Writes a key, sometimes on two nodes at once."""
        self.rounds += 1
        key = f"{PREFIX}{self.rounds // ROUNDS_PER_KEY + self.random.randrange(KEYS_IN_USE)}"
        writers = self.random.sample(ready, self.random.choice((1, 1, 1, 2)))
        self.seen["conflicts"] += len(writers) - 1
        for run in writers:
            self._write(run, key)

    def _write(self, run: Run, key: str) -> None:
        kind = self.random.choice(("put", "put", "delete"))
        value = f"{self.rounds} of {run.peer}" if kind == "put" else None
        write = Write(run, value, self.random.choice(list(REQUIREMENTS)))
        self.history[key].append(write)

        def take(response: Any) -> None:
            write.end = time.monotonic()
            if response:
                is_confirmed = "wanted" in REQUIREMENTS[write.requirement]
                write.is_met = not is_confirmed or response["written"]["outcome"] == "met"
            self.seen[f"{write.requirement} {kind}s" if write.is_met else "unconfirmed"] += 1

        fields = {"key": key, **({"text": value} if value else {})}
        call(self.agents, run, {kind: fields | REQUIREMENTS[write.requirement]}, take)

    def mistakes(self, is_from_disks: bool = False) -> list[str]:
        """Replicas that differ, and values that no last write explains.

        With `is_from_disks`, all nodes have been killed at once.
        """
        found, replicas = [], []
        for run in self.agents.live():
            replica, is_synchronized = self._replica(run)
            replicas.append(replica)
            if not is_synchronized:
                found.append(f"{run.peer} is not synchronized")
            if difference := replica.items() ^ replicas[0].items():
                found.append(f"{run.peer} differs from the first replica: {difference!s:.300}")
        for key in self.history.keys() | replicas[0].keys():
            value = replicas[0][key][0] if key in replicas[0] else None
            if value not in (possible := self._possible(key, is_from_disks)):
                found.append(f"{key} is {value}, and not one of {possible}")
        return found

    def _possible(self, key: str, is_from_disks: bool) -> set[str | None]:
        """The values of the writes that no lasting one has followed."""
        writes = self.history[key]
        latest = max((it.begin for it in writes if it.must_last(is_from_disks)), default=-inf)
        values = {it.value for it in writes if it.end + RESOLUTION > latest}
        return values | {None} if latest == -inf else values

    def _replica(self, run: Run) -> tuple[dict[str, tuple[str, int]], bool]:
        """The values with their timestamps, and whether the node is synchronized."""
        items = {}
        request = {"list": {"prefix": PREFIX}}
        with self.agents.connect(run, request) as client, client.makefile() as it:
            while (line := json.loads(it.readline()))["event"] == "put":
                items[line["key"]] = (line["text"], line["timestamp"])
        return items, line["synchronized"]
