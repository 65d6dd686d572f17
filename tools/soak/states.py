"""Lets each process publish a state and watch all states, and checks what the watches show.

A member state is an ephemeral entry of the map, under a key that only its process writes.
"""

from dataclasses import dataclass, field
from random import Random
from typing import Any

from agents import Agents, Run
from control import call, follow
from service import Service

PREFIX = "member-state/soak/"


@dataclass
class State:
    """The state of a process is a version, which only grows."""

    requested: int = 0
    """The latest version that the process was asked to set."""
    written: int = 0
    """The latest version that the process has reported as set."""
    is_pending: bool = False


@dataclass
class View:
    """What the watch of a process has shown so far."""

    versions: dict[str, int] = field(default_factory=dict)
    """The version of each member's state."""
    is_fresh: bool = False


class States(Service):
    """A process sets one state at a time, so the order of its versions is known."""

    interval = 0.5
    expected = ("set", "shown", "removed")

    def __init__(self, agents: Agents, random: Random) -> None:
        super().__init__(agents, random)
        self.states: dict[str, State] = {}
        self.views: dict[Run, View] = {}

    def operate(self, ready: list[Run]) -> None:
        """Lets new processes watch and set their states, and one process change its state."""
        for run in ready:
            if run not in self.views:
                self.states[run.peer] = State()
                self._watch(run)
                self._set(run)
        run = self.random.choice(ready)
        if not self.states[run.peer].is_pending:
            self._set(run)

    def _set(self, run: Run) -> None:
        state = self.states[run.peer]
        state.requested += 1
        state.is_pending = True

        def take(response: Any) -> None:
            state.is_pending = False
            if response:
                state.written = state.requested
                self.seen["set"] += 1

        entry = {"key": PREFIX + run.peer, "text": str(state.requested), "ephemeral": True}
        call(self.agents, run, {"put": entry}, take)

    def _watch(self, run: Run) -> None:
        self.views[run] = View()

        def take(line: Any) -> bool:
            if line:
                self.take_change(run, line)
            return bool(line)

        follow(self.agents, run, {"watch": {"prefix": PREFIX, "freshness": True}}, take)

    def take_change(self, run: Run, line: dict[str, Any]) -> None:
        """Applies a line of the watch of a process to its view."""
        view = self.views[run]
        match line["event"]:
            case "put":
                self._take_state(run, line["key"].removeprefix(PREFIX), int(line["text"]))
            case "delete":
                view.versions.pop(line["key"].removeprefix(PREFIX), None)
                self.seen["removed"] += 1
            case "end_of_snapshot":
                view.is_fresh = line["synchronized"]
            case "fresh":
                view.is_fresh = True
            case "stale":
                view.is_fresh = False
                self.seen["stale"] += 1

    def _take_state(self, run: Run, member: str, version: int) -> None:
        versions = self.views[run].versions
        earlier = versions.get(member, 0)
        if not earlier <= version <= self.states[member].requested:
            self.agents.problems.append(f"{run.peer} shows {member} at {version} after {earlier}")
        versions[member] = version
        self.seen["shown"] += 1

    def mistakes(self) -> list[str]:
        """Watches that are stale, lack the latest state of a live process, or show another one."""
        live = [run for run in self.agents.live() if run in self.views]
        states = {run.peer: self.states[run.peer] for run in live}
        found = []
        for run in live:
            view = self.views[run]
            if not view.is_fresh:
                found.append(f"the watch of {run.peer} is stale")
            for member in view.versions.keys() - states.keys():
                found.append(f"{run.peer} still shows the state of {member}")
            for member, state in states.items():
                if (version := view.versions.get(member, 0)) < state.written:
                    found.append(f"{run.peer} shows {member} at {version}, not {state.written}")
        return found
