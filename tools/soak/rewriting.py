#!/usr/bin/env python3
"""Rewrites all values of a large map, and checks the manual's bound on memory.

    cargo build --release
    tools/soak/rewriting.py

A value reaches a node from a client, from another member or from the disk, each on another thread.
The node must reuse the memory of a replaced value, whichever thread has allocated it. The soak ends
with this check.
"""

import argparse
import json
import signal
import sys
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from agents import COMMAND, Agents, Run, enter_own_network
from serving import MOST_MEMORY

MAP_SIZE = 90 << 20
"""Nearly the capacity that the deployment files set, in bytes."""

OVERHEAD = 170
"""What an entry counts beside its value, in bytes."""

VALUE_SIZES = (1_030, 10_000, 33_000)
"""The first and the last are just above a power of two, where size classes waste the most."""

BATCH = 500_000
"""The bytes of one import. Each waits for the disks, so that no writes pile up."""


class Rewriting(Agents):
    """Three nodes with data directories."""

    def __init__(self, command: Path, folder: Path, value_size: int) -> None:
        self.command = command
        self.value_size = value_size
        super().__init__(folder, 3)

    def command_line(self, number: int) -> list[str]:
        """The flags of a cluster of fixed size."""
        return [str(self.command), "--expected-size=3", f"--data-dir={self.folder}/data-{number}"]

    def take(self, run: Run, event: dict[str, Any]) -> None:
        """Events do not matter here."""

    def write(self, number: int, letter: str) -> None:
        """Sets all values through one node."""
        self.await_ready()
        keys = range(MAP_SIZE // (self.value_size + OVERHEAD))
        step = max(1, BATCH // (self.value_size + OVERHEAD))
        text = letter * self.value_size
        wanted = {"share": 1, "all": True, "stored": True, "within_ms": 25_000}
        for first in keys[::step]:
            entries = [{"key": f"key/{key}", "text": text} for key in keys[first : first + step]]
            request = {"import": {"entries": entries, "wanted": wanted}}
            with self.connect(self.runs[number], request) as client, client.makefile() as lines:
                response = json.loads(lines.readline())
            if response.get("written", {}).get("outcome") != "met":
                self.problems.append(f"an import was not stored: {response}")
                return

    def measure(self) -> int:
        """Returns the highest peak memory of a process beyond the size of the map, in kB."""
        self.write(0, "a")
        self.stop(0, signal.SIGTERM)
        self.go_on(0)
        self.write(0, "b")
        self.write(1, "c")
        peak = max(self.former[0].peak, *(run.memory("VmHWM") for run in self.runs))
        excess = peak - self.map_size()
        if excess > MOST_MEMORY:
            self.problems.append(f"a node took {excess} kB beside its map, more than {MOST_MEMORY}")
        return excess


def rewrite(command: Path, value_size: int, problems: list[str]) -> float:
    """Runs the check, and adds to `problems`. Returns the peak memory beside the map, in MB."""
    with TemporaryDirectory(prefix="rewriting-") as folder:
        nodes = Rewriting(command, Path(folder), value_size)
        try:
            excess = nodes.measure()
        finally:
            nodes.end()
    problems += [f"with values of {value_size} bytes, {problem}" for problem in nodes.problems]
    return excess / 1000


def main() -> int:
    """Runs the check in its own network namespace."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--command", type=Path, default=COMMAND)
    parser.add_argument("--value-sizes", type=int, nargs="+", default=VALUE_SIZES, metavar="BYTES")
    chosen = parser.parse_args()
    enter_own_network()
    problems: list[str] = []
    for size in chosen.value_sizes:
        excess = rewrite(chosen.command.resolve(), size, problems)
        print(f"values of {size:,} bytes: {excess:.1f} MB beside the map")
    for problem in problems:
        print(f"problem: {problem}", file=sys.stderr)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
