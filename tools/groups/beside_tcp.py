#!/usr/bin/env python3
"""Measures a TCP flow on a link of 10 Mbit/s: alone, and beside a node that sends all it can.

    cargo build --release
    sudo tools/groups/beside_tcp.py

The link joins two network namespaces, which this script makes. Exits with 1 if the flow keeps less
than 3 Mbit/s.
"""

import os
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path
from typing import Any

COMMAND = str(Path(__file__).parents[2] / "target/release/rumormill")
SECONDS = 15
NEAR, ROUTER, FAR = (f"rumormill-{os.getpid()}-{name}" for name in ("near", "router", "far"))

# The queue is in a router, since TCP keeps that of its own host short.
SETUP = f"""
ip -n {ROUTER} link add near type veth peer name eth0 netns {NEAR}
ip -n {ROUTER} link add far type veth peer name eth0 netns {FAR}
ip -n {ROUTER} link add bridge0 up type bridge
ip -n {ROUTER} link set near master bridge0 up
ip -n {ROUTER} link set far master bridge0 up
ip -n {NEAR} address add 10.9.0.1/24 dev eth0
ip -n {FAR} address add 10.9.0.2/24 dev eth0
ip -n {NEAR} link set eth0 gso_max_segs 1 up
ip -n {FAR} link set eth0 gso_max_segs 1 up
tc -n {ROUTER} qdisc add dev far root tbf rate 10mbit burst 4000 latency 50ms
"""

SINK = f"""
import socket, time
server = socket.create_server(("10.9.0.2", 7200))
print(flush=True)
flow, size, end = server.accept()[0], 0, time.monotonic() + {SECONDS}
while time.monotonic() < end:
    size += len(flow.recv(1 << 16))
print(size)
"""

SOURCE = """
import contextlib, socket
flow = socket.create_connection(("10.9.0.2", 7200))
with contextlib.suppress(ConnectionError):
    while True:
        flow.send(bytes(1 << 16))
"""


def start(stack: ExitStack, space: str, *command: str, **streams: Any) -> subprocess.Popen[bytes]:
    """Starts a process in a namespace. It is killed when the stack closes."""
    process = subprocess.Popen(["ip", "netns", "exec", space, *command], **streams)
    stack.enter_context(process)
    stack.callback(process.kill)
    return process


def tcp() -> float:
    """Runs a flow, and returns its Mbit/s."""
    with ExitStack() as stack:
        sink = start(stack, FAR, sys.executable, "-c", SINK, stdout=subprocess.PIPE)
        assert sink.stdout
        sink.stdout.readline()
        start(stack, NEAR, sys.executable, "-c", SOURCE)
        return int(sink.stdout.readline()) * 8e-6 / SECONDS


def main() -> int:
    """Measures both."""
    with ExitStack() as stack:
        for space in (NEAR, ROUTER, FAR):
            subprocess.run(["ip", "netns", "add", space], check=True)
            stack.callback(subprocess.run, ["ip", "netns", "delete", space])
        subprocess.run(["sh", "-ec", SETUP], check=True)
        alone = tcp()

        output = stack.enter_context(tempfile.TemporaryFile())
        run, quiet = [COMMAND, "run", "--bind"], subprocess.DEVNULL
        start(stack, FAR, *run, "10.9.0.2:7101", stdin=quiet, stdout=output, stderr=quiet)
        lines = start(stack, NEAR, "yes", "x" * 999, stdout=subprocess.PIPE).stdout
        join = ["10.9.0.1:7101", "--join", "10.9.0.2:7101"]
        start(stack, NEAR, *run, *join, stdin=lines, stderr=quiet)
        time.sleep(3)
        before = os.fstat(output.fileno()).st_size
        beside = tcp()
        ours = (os.fstat(output.fileno()).st_size - before) * 8e-6 / SECONDS
    print(f"TCP alone: {alone:.1f} Mbit/s; beside the node: {beside:.1f}; the node: {ours:.1f}")
    return int(beside < 3)


if __name__ == "__main__":
    sys.exit(main())
