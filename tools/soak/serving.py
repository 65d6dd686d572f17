"""The cluster of the soak, whose nodes use all services."""

import re
import signal
import time
from collections import Counter, defaultdict
from collections.abc import Iterable
from pathlib import Path
from statistics import median
from typing import Any

from agents import Run, address
from group import Group
from service import has_disk

MOST_MEMORY = 64 << 10
"""The bound of docs/reference/limits.md on the peak of a process, in kB, without its map."""

LINGER_MS = 100

UNLISTED = "the seeds no longer list it"
"""The rule that a node logs when it forgets an evicted member."""


def lingers(node: int) -> bool:
    """Whether the node's broadcasts and writes linger."""
    return node % 2 == 1


class Serving(Group):
    """Each node has the handlers of the file `node.toml`. Some linger, or have a data directory."""

    def __init__(self, command: Path, folder: Path, size: int, options: list[str]) -> None:
        self.delays: defaultdict[bool, list[float]] = defaultdict(list)
        """The seconds that the messages took to node 0, by whether their origin lingers."""
        self.seeds = folder / "seeds"
        self._list(map(address, range(size)))
        super().__init__(command, folder, size, options)

    def _list(self, addresses: Iterable[str]) -> None:
        """Replaces the file of seeds in one step, so that no node reads half of it."""
        draft = self.seeds.with_suffix(".new")
        draft.write_text("".join(f"{it}\n" for it in addresses))
        draft.replace(self.seeds)

    def move(self, number: int) -> None:
        """Also updates the seeds, as a scheduler would."""
        super().move(number)
        self._list(self.addresses)

    def forgotten(self) -> Counter[str]:
        """How often the nodes have logged each rule for forgetting a member."""
        logs = "".join(path.read_text() for path in self.folder.glob("*.log"))
        return Counter(re.findall(r"forgot .*: (.*)", logs))

    def command_line(self, number: int) -> list[str]:
        """A node at a new address also has a new name, and an empty data directory."""
        name = f"node-{self.addresses[number].rpartition(':')[2]}"
        line = [*super().command_line(number), f"--config={self.folder / 'node.toml'}"]
        line += [f"--name={name}", "--scheduler=complete-seeds", f"--join=file:{self.seeds}"]
        # The last killed node must stay listed during the replays, which outlast the implied 2 min.
        line.append("--member-retention=2h")
        if has_disk(number):
            line += [f"--data-dir={self.folder / name}", "--tag=disk=yes"]
        if lingers(number):
            line.append(f"--linger={LINGER_MS}ms")
        return line

    def take(self, run: Run, event: dict[str, Any]) -> None:
        """Also notes the delay of a message."""
        super().take(run, event)
        if run.node == 0 and event["event"] == "message" and (origin := self.origin(event)):
            delay = time.monotonic() - origin.sent[event["sequence"]]
            self.delays[lingers(origin.node)].append(delay)

    def check_delays(self) -> list[float]:
        """Returns the median delay without and with lingering, in ms. They must differ."""
        direct, lingering = (1000 * median(self.delays[it]) for it in (False, True))
        if lingering < direct + LINGER_MS / 4:
            self.problems.append(f"the delay is {direct:.0f} ms, and {lingering:.0f} with linger")
        return [direct, lingering]

    def restart_all(self) -> None:
        """Kills all nodes before it starts any again."""
        for number in range(len(self.runs)):
            self.stop(number, signal.SIGKILL)
        for number in range(len(self.runs)):
            self.go_on(number)
        self.await_ready()

    def check_peak(self) -> float:
        """Returns the highest peak memory of any process so far, in MB."""
        peaks = {run: run.peak for run in [*self.former, *self.runs]}
        peaks |= {run: run.memory("VmHWM") for run in self.live()}
        bound = MOST_MEMORY + self.map_size()
        self.problems += [
            f"{run.peer} has taken {peak} kB, more than {bound}"
            for run, peak in peaks.items()
            if peak > bound
        ]
        return max(peaks.values()) / 1000
