#!/usr/bin/env python3
"""Measures a large cluster over TCP, or the memory of nodes over TLS while members restart.

    cargo build
    sudo tools/network/measure_tcp.py members 86
    sudo tools/network/measure_tcp.py restarts 200

The agents share one network namespace of their own. This needs `ip` and `openssl`.
"""

import argparse
import json
import os
import time
from contextlib import ExitStack
from pathlib import Path
from statistics import mean
from typing import Any

from hosts import Host, memory, until


class Node:
    """An agent on a loopback address. Node 0 is the seed."""

    def __init__(self, host: Host, number: int, flags: str) -> None:
        self.host, self.address = host, f"127.1.{number // 250}.{number % 250 + 1}:7101"
        flags += f" --bind={self.address} --join=127.1.0.1:7101"
        self.process = host.start(flags, probe_ms=1000)
        until(lambda: self.status().get("ready"), f"{self.address} is ready")

    def status(self) -> Any:
        return json.loads(self.host.call("status", "--json", "--node", self.address).stdout or "{}")

    def confirm(self, *words: str) -> str:
        """Sends or writes something, and waits until all members have it."""
        result = self.host.call(*words, "--all", "--within=60s", "--node", self.address)
        assert result.returncode == 0, result.stdout + result.stderr
        return result.stdout.strip()

    def processor_seconds(self) -> float:
        ticks = Path(f"/proc/{self.process.pid}/stat").read_text().split()[13:15]
        return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")


def members(host: Host, count: int) -> None:
    """Starts the members one after the other, and has all of them confirm a message and a write."""
    nodes = [Node(host, number, "--transport=tcp") for number in range(count)]
    for node in nodes[0], nodes[-1]:
        print(node.confirm("send", "hello"))
        print(node.confirm("kv", "put", "key", "value"))
    connections = [node.status()["connections"] for node in nodes]
    print({name: sum(it[name] for it in connections) for name in connections[0]})
    print(f"{host.log().count('suspected: ')} suspicions, {host.log().count('failed: ')} failures")
    print(f"{mean(memory(it.process) for it in nodes) / 1e6:.1f} MB for each node")
    print(f"{sum(it.processor_seconds() for it in nodes):.0f} processor seconds")


def restarts(host: Host, count: int) -> None:
    """Kills and restarts four of eight members in turn, while the other four write long values."""
    flags = host.shell(f"{Path(__file__).with_name('certify')} {host.folder}")
    nodes = [Node(host, number, flags) for number in range(8)]
    for done in range(1, count + 1):
        writer, victim = done % 4, 4 + done % 4
        nodes[victim].process.kill()
        nodes[victim].process.wait()
        nodes[victim] = Node(host, victim, flags)
        value = str(done).ljust(100_000, "x")
        host.call("kv", "put", "key", value, "--node", nodes[writer].address).check_returncode()
        time.sleep(0.3)
        if done % 20 == 0:
            megabytes = mean(memory(it.process) for it in nodes[:4]) / 1e6
            print(f"{done} restarts: {megabytes:.2f} MB for each writer", flush=True)
    print(nodes[0].confirm("send", "hello"))


if __name__ == "__main__":
    trials = {"members": members, "restarts": restarts}
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("trial", choices=trials)
    parser.add_argument("count", type=int)
    chosen = parser.parse_args()
    with ExitStack() as cleanup:
        trials[chosen.trial](Host(cleanup), chosen.count)
