#!/usr/bin/env python3
"""Measures clusters of `rumormill run` on this host, with default settings.

idle      the datagrams that a node sends per second in an idle cluster
join      how soon nodes that start at once list each other; set RUMORMILL_KEY to encrypt
late      how soon a seed that starts late without --join is a member of a cluster that knows it
split     how soon two clusters merge that started during a network partition

`split` creates a network namespace, for which it needs `unshare` and `ip`.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
import threading
import time
from dataclasses import dataclass, field
from itertools import pairwise
from pathlib import Path
from statistics import mean

PATIENCE = 120
"""After how many seconds a cluster counts as separate."""

SETTLING = 60
"""After how many seconds a complete cluster counts as idle."""


@dataclass
class Node:
    """A running node. A thread reads how many nodes its list has."""

    address: str
    process: subprocess.Popen[str]
    size: int = 1
    changed: float = field(default_factory=time.monotonic)

    def watch(self) -> None:
        for line in self.process.stderr or ():
            words = line.split()
            for number, unit in pairwise(words):
                if unit in ("node", "nodes") and number.isdigit():
                    self.size, self.changed = int(number), time.monotonic()


@dataclass
class Group:
    command: Path
    nodes: list[Node] = field(default_factory=list)

    def start(self, address: str, seeds: list[str], *flags: str) -> None:
        join = [word for seed in seeds for word in ("--join", seed)]
        arguments = [str(self.command), "run", "--bind", address, *join, *flags]
        process = subprocess.Popen(
            arguments,
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.PIPE,
            text=True,
        )
        node = Node(address, process)
        self.nodes.append(node)
        threading.Thread(target=node.watch, daemon=True).start()

    def sent(self) -> list[tuple[int, float]]:
        """How many datagrams each node has sent, handshakes included, and when it said so."""
        counts = []
        for node in self.nodes:
            ask = [str(self.command), "status", "--json", "--node", node.address]
            answer = subprocess.run(ask, capture_output=True, text=True, check=False)
            outgoing = json.loads(answer.stdout)["counters"]["outgoing"]
            counts.append((outgoing["sent"] + outgoing["greetings"], time.monotonic()))
        return counts

    def wait(self, size: int, nodes: list[Node]) -> float | None:
        """When the last of the nodes listed this many members; `None` if one of them never did."""
        late = time.monotonic() + PATIENCE
        while any(node.size != size for node in nodes):
            if time.monotonic() > late:
                return None
            time.sleep(0.05)
        return max(node.changed for node in nodes)

    def stop(self) -> None:
        for node in self.nodes:
            node.process.terminate()
        for node in self.nodes:
            node.process.wait()


def say(what: str, begun: float, end: float | None) -> bool:
    result = f"after {end - begun:.1f} s" if end else f"not within {PATIENCE} s"
    print(f"{what}: all nodes are members {result}", flush=True)
    return end is not None and end - begun <= 10


def idle(group: Group, size: int, seconds: int, has_map: bool) -> bool:
    first = "127.0.0.1:7101"
    group.start(first, [])
    for number in range(1, size):
        group.start(f"127.0.0.1:{7101 + number}", [first])
    is_complete = group.wait(size, group.nodes) is not None
    if has_map:
        put = [str(group.command), "kv", "put", "a", "1", "--node", first]
        subprocess.run(put, capture_output=True, check=True)
    time.sleep(SETTLING)
    before = group.sent()
    time.sleep(seconds)
    pairs = zip(before, group.sent(), strict=True)
    rates = [(last - first) / (end - begun) for (first, begun), (last, end) in pairs]
    most = max(rates)
    print(f"{size} nodes: {mean(rates):.2f} datagrams per node and second, at most {most:.2f}")
    # A map takes the whole budget, and a node is by chance probed more often than the others.
    return is_complete and (round(mean(rates), 1) if has_map else most) <= 5


def join(group: Group, size: int, flags: list[str]) -> bool:
    first = "127.0.0.1:7101"
    begun = time.monotonic()
    for number in range(size):
        group.start(f"127.0.0.1:{7101 + number}", [first] if number else [], *flags)
    return say(f"{size} nodes", begun, group.wait(size, group.nodes))


def late(group: Group, size: int, flags: list[str]) -> bool:
    seeds = ["127.0.0.1:7101", "127.0.0.1:7102"]
    for number in range(size - 1):
        address = seeds[0] if number == 0 else f"127.0.0.1:{7102 + number}"
        group.start(address, seeds, *flags)
    time.sleep(15)
    begun = time.monotonic()
    group.start(seeds[1], [], *flags)
    return say(f"{size} nodes, late seed", begun, group.wait(size, group.nodes))


def route(*words: str) -> None:
    subprocess.run(["ip", *words], check=True)


def split(group: Group, size: int) -> bool:
    route("link", "set", "lo", "up")
    route("rule", "add", "pref", "10", "lookup", "local")
    route("rule", "del", "pref", "0")
    sides = ["127.0.1.1", "127.0.2.1"]
    for here, there in (sides, sides[::-1]):
        route("rule", "add", "pref", "5", "from", here, "to", there, "unreachable")
    seeds = [f"{side}:7101" for side in sides]
    for number in range(size // 2):
        for side in sides:
            group.start(f"{side}:{7101 + number}", seeds)
    group.wait(size // 2, group.nodes)
    time.sleep(15)
    begun = time.monotonic()
    for _ in sides:
        route("rule", "del", "pref", "5")
    return say(f"{size} nodes, healed split", begun, group.wait(size, group.nodes))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("what", choices=["idle", "join", "late", "split"])
    parser.add_argument("--nodes", type=int, default=10)
    parser.add_argument("--seconds", type=int, default=30, help="of `idle`")
    parser.add_argument("--map", action="store_true", help="write a key before `idle`")
    parser.add_argument("--command", type=Path, default=Path("target/release/rumormill"))
    parser.add_argument("--flags", type=str.split, default=[], help="of `join` and `late`")
    arguments = parser.parse_args()
    if arguments.what == "split" and "RUMORMILL_SPLIT" not in os.environ:
        network = ["unshare", "--user", "--net", "--map-root-user", sys.executable, *sys.argv]
        return subprocess.run(network, env={**os.environ, "RUMORMILL_SPLIT": "1"}).returncode
    group = Group(arguments.command.resolve())
    with tempfile.TemporaryDirectory() as sockets:
        os.environ["RUMORMILL_SOCKETS"] = sockets
        try:
            match arguments.what:
                case "idle":
                    holds = idle(group, arguments.nodes, arguments.seconds, arguments.map)
                case "join":
                    holds = join(group, arguments.nodes, arguments.flags)
                case "late":
                    holds = late(group, arguments.nodes, arguments.flags)
                case _:
                    holds = split(group, arguments.nodes)
        finally:
            group.stop()
    return 0 if holds else 1


if __name__ == "__main__":
    sys.exit(main())
