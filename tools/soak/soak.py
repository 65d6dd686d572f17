#!/usr/bin/env python3
"""Runs a cluster under loss, kills, restarts and pauses, and then replays all of its datagrams.

    cargo build --release
    tools/soak/soak.py --minutes 60

Messages flow all the time. At the end, each member list must be correct, each node must have
each message, and the memory must not have grown. Replaying the recorded datagrams must change
nothing. The nodes run on this host, in their own network namespace, for which the program needs
`unshare` and `ip`.
"""

import argparse
import json
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections import Counter
from dataclasses import dataclass
from pathlib import Path
from random import Random
from sched import scheduler
from statistics import linear_regression, mean
from typing import Any

from agents import COMMAND, enter_own_network
from group import Group
from recording import Recording
from replay import MOST_GROWTH, check_replay

STORE = 8000
"""Somewhat more messages than a node stores. Then its memory has its full size."""

PAUSE = 0.2
"""The seconds between two messages. In half an hour, a node has replaced all that it has stored at
the beginning. Until then, its memory may grow: what arrives slowly lies there less densely."""

FAULTS = {
    "kills": (signal.SIGKILL, 0.2, 30),
    "leaves": (signal.SIGTERM, 3, 30),
    "short pauses": (signal.SIGSTOP, 1, 5),
    "long pauses": (signal.SIGSTOP, 15, 40),
}
"""The signal, and the least and the most seconds until the node resumes or restarts. A
suspicion lasts longer than a short pause, and not as long as a long one."""

BETWEEN_FAULTS = 15
"""The mean number of seconds."""

SAMPLES = 60
"""How often the memory is measured."""


@dataclass(frozen=True)
class Fault:
    """A node fails, and resumes later."""

    kind: str
    node: int
    begin: float
    end: float


def faults(random: Random, nodes: int, seconds: float) -> list[Fault]:
    """The first half of the nodes is only paused, so that their memory can be compared."""
    found = []
    free = [0.0] * nodes
    begin = random.uniform(0, BETWEEN_FAULTS)
    while begin < seconds:
        node = random.randrange(nodes)
        kind = random.choice(list(FAULTS)[2 if node < nodes // 2 else 0 :])
        end = begin + random.uniform(*FAULTS[kind][1:])
        if free[node] <= begin and end < seconds:
            found.append(Fault(kind, node, begin, end))
            free[node] = end + BETWEEN_FAULTS
        begin += random.uniform(0, 2 * BETWEEN_FAULTS)
    return found


def fill(group: Group) -> None:
    """Fills the stores of all nodes."""
    for number in range(STORE):
        group.send(number % len(group.runs))
        group.watch(0.004)


def disturb(group: Group, random: Random, seconds: float) -> dict[str, Any]:
    """Lets messages flow while nodes fail. Returns what has happened."""
    plan = scheduler(time.monotonic, group.watch)
    begin, before, sent = time.monotonic(), group.processor_time(), group.sent()
    planned = faults(random, len(group.runs), seconds)
    for fault in planned:
        by = FAULTS[fault.kind][0]
        plan.enterabs(begin + fault.begin, 0, group.stop, (fault.node, by))
        plan.enterabs(begin + fault.end, 0, group.go_on, (fault.node,))
    for number in range(int(seconds / PAUSE)):
        node = random.randrange(len(group.runs))
        plan.enterabs(begin + number * PAUSE, 1, group.send, (node,))
    steady = group.runs[: len(group.runs) // 2]
    memory: list[list[int]] = []
    for number in range(SAMPLES + 1):
        sample = begin + number * seconds / SAMPLES
        plan.enterabs(sample, 2, lambda: memory.append([run.memory() for run in steady]))
    plan.run()
    return {
        "messages": group.sent() - sent,
        "faults": Counter(fault.kind for fault in planned),
        "memory_mb": mean(memory[-1]) / 1000,
        "most_memory_mb": max(map(max, memory)) / 1000,
        "growth": growth(memory[SAMPLES // 2 :]),
        "processor_seconds_per_minute": (group.processor_time() - before) / seconds * 60,
    }


def growth(memory: list[list[int]]) -> float:
    """The growth of the mean memory by linear regression, as a share."""
    means = [mean(sample) for sample in memory]
    slope, start = linear_regression(range(len(means)), means)
    return slope * (len(means) - 1) / start


def soak(group: Group, recording: Recording, seed: int, seconds: float) -> dict[str, Any]:
    """All phases. Returns the figures."""
    group.handle(recording.socket.fileno(), recording.take)
    group.watch(5)
    fill(group)
    figures = disturb(group, Random(seed), seconds)
    if figures["growth"] > MOST_GROWTH:
        group.problems.append(f"the memory grew by {figures['growth']:.1%}")

    dead = group.runs[-1]
    group.stop(len(group.runs) - 1, signal.SIGKILL)
    figures["settled_after"] = group.settle(dead)
    statuses = [group.ask(run) for run in group.live()]
    figures["lost"] = sum(status["counters"]["outgoing"]["lost"] for status in statuses)

    group.selector.unregister(recording.socket)
    recording.end()
    figures["recorded"] = recording.count
    if recording.unrecorded:
        group.problems.append(
            f"{recording.unrecorded} datagrams were not recorded; raise net.core.rmem_max"
        )
    figures["replay"] = check_replay(group, dead, recording.path, None)
    figures["shuffled_replay"] = check_replay(group, dead, recording.path, Random(seed))

    for number in range(len(group.runs)):
        group.send(number)
    group.settle(dead)
    figures["delivered"] = group.events["message"]
    return figures


def table(of: dict[str, Any], size: int, minutes: float) -> str:
    """The figures in human-readable form."""
    rows = {
        "group": f"{size} nodes, {minutes:g} minutes",
        "faults": ", ".join(f"{count} {kind}" for kind, count in of["faults"].items()),
        "messages": f"{of['messages']:,} sent, and {STORE:,} before; {of['delivered']:,} received",
        "datagrams": f"{of['recorded']:,} recorded; {of['lost']:,} others lost on purpose",
        "last change": f"{of['settled_after']:.1f} s after the last fault",
        "memory": f"{of['memory_mb']:.1f} MB per node, {of['growth']:+.1%} in the second half",
        "processor time": f"{of['processor_seconds_per_minute']:.1f} s per minute",
    }
    for name in ("replay", "shuffled replay"):
        done = of[name.replace(" ", "_")]
        rows[name] = (
            f"{done['seconds']:.0f} s; memory {done['growth']:+.1%}; "
            f"{done['suspicions']} suspicions, and {done['usual_suspicions']} without it"
        )
        refused = (f"{count:,} {why}" for why, count in done["refused"].items())
        rows[f"{name}: refused"] = ", ".join(refused)
    return "\n".join(f"{name:<26}{text}" for name, text in rows.items())


def main() -> int:
    """Runs the soak in its own network namespace."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--minutes", type=float, default=60)
    parser.add_argument("--nodes", type=int, default=30)
    parser.add_argument("--loss", type=int, default=5, help="percentage of the datagrams to drop")
    parser.add_argument("--seed", type=int, default=1, help="random seed of faults and messages")
    parser.add_argument("--command", type=Path, default=COMMAND)
    parser.add_argument("--without-key", action="store_true", help="shows that the replay fails")
    parser.add_argument("--json", action="store_true", help="print one JSON document")
    chosen = parser.parse_args()
    enter_own_network()

    folder = Path(tempfile.mkdtemp(prefix="soak-"))
    options = ["--label=soak", f"--loss={chosen.loss}"]
    if not chosen.without_key:
        key = folder / "key"
        subprocess.run([chosen.command, "keygen", key], check=True, capture_output=True)
        options.append(f"--key-file={key}")
    print(f"logs and datagrams are in {folder} until the end", file=sys.stderr)
    recording = Recording(folder / "datagrams.pcap")
    group = Group(chosen.command.resolve(), folder, chosen.nodes, options)
    try:
        figures = soak(group, recording, chosen.seed, chosen.minutes * 60)
    finally:
        group.end()
    if chosen.json:
        print(json.dumps({"holds": not group.problems, "problems": group.problems, **figures}))
    else:
        print(table(figures, chosen.nodes, chosen.minutes))
    if not group.problems:
        shutil.rmtree(folder)
        return 0
    for problem in group.problems[:20]:
        print(f"problem: {problem}", file=sys.stderr)
    print(f"{len(group.problems)} problems; {folder} is kept", file=sys.stderr)
    return 1


if __name__ == "__main__":
    sys.exit(main())
