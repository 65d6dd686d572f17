#!/usr/bin/env python3
"""Replaces the three processes of examples/axum under load, as a scheduler would.

    cargo build --manifest-path examples/axum/Cargo.toml
    tools/axum/test_rolling.py

It uses only the loopback interface. `RUMORMILL_AXUM` names another build of the example.
"""

import itertools
import os
import random
import re
import secrets
import socket
import subprocess
import tempfile
import time
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from threading import Event

BUILT = Path(__file__).resolve().parents[2] / "examples/axum/target/debug/rumormill-in-axum"
PROGRAM = Path(os.environ.get("RUMORMILL_AXUM", BUILT)).resolve()
WRITERS = 4
# The confirmed writes between two replacements.
WRITES = 200
TIMEOUT = 90


def free_port(kind: socket.SocketKind) -> int:
    with socket.socket(type=kind) as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])


class Process:
    """One process of the example. Its name and its ports are new."""

    def __init__(self, name: str, folder: Path) -> None:
        self.address = f"127.0.0.1:{free_port(socket.SOCK_DGRAM)}"
        self.http = f"127.0.0.1:{free_port(socket.SOCK_STREAM)}"
        seed = f"file:{folder}/seeds"
        settings = {"NAME": name, "BIND": self.address, "HTTP": self.http, "SEED": seed}
        self.child = subprocess.Popen([PROGRAM], cwd=folder, env=settings)

    def request(self, method: str, path: str, body: str = "") -> tuple[int | None, str]:
        """Returns the status and the body. The status is `None` if the connection fails."""
        with closing(HTTPConnection(self.http, timeout=TIMEOUT)) as connection:
            try:
                connection.request(method, path, body)
                response = connection.getresponse()
                return response.status, response.read().decode()
            except (OSError, HTTPException) as error:
                return None, str(error)

    def is_ready(self) -> bool:
        return self.request("GET", "/ready")[0] == 200

    def members(self) -> dict[str, int]:
        """The number of members in each state, according to the metrics."""
        metrics = self.request("GET", "/metrics")[1]
        counts = re.findall(r'rumormill_members{state="(\w+)"} (\d+)', metrics)
        return {state: int(count) for state, count in counts}


class Rolling(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        key = self.folder / "group.key"
        key.touch(mode=0o600)
        key.write_text(secrets.token_hex(32))
        self.started: list[Process] = []
        self.confirmed: list[str] = []
        self.lost: list[str] = []
        # The processes to which the load balancer routes.
        self.serving = [self.start() for _ in range(3)]
        self.until(lambda: all(it.is_ready() for it in self.serving), "the cluster has formed")

        self.done = Event()
        pool = self.enterContext(ThreadPoolExecutor(WRITERS))
        self.addCleanup(self.done.set)
        self.writers = [pool.submit(self.write, number) for number in range(WRITERS)]

    def until(self, condition: Callable[[], bool], what: str, timeout: float = TIMEOUT) -> None:
        deadline = time.monotonic() + timeout
        while not condition():
            self.assertEqual(self.lost[:10], [], "confirmed writes are missing")
            self.assertLess(time.monotonic(), deadline, f"waited in vain until {what}")
            time.sleep(0.02)

    def start(self) -> Process:
        process = Process(f"web-{len(self.started)}", self.folder)
        self.addCleanup(process.child.wait)
        self.addCleanup(process.child.kill)
        self.started.append(process)
        self.publish_seeds()
        return process

    def publish_seeds(self) -> None:
        running = [it.address for it in self.started if it.child.poll() is None]
        (self.folder / "seeds.new").write_text("\n".join(running))
        (self.folder / "seeds.new").replace(self.folder / "seeds")

    def write(self, writer: int) -> None:
        """Writes new keys, and reads each confirmed one at once from another process."""
        for number in itertools.count():
            if self.done.wait(0.005):
                return
            key = f"{writer}-{number}"
            target, witness = random.sample(self.serving, 2)
            if target.request("PUT", f"/kv/{key}", key)[0] == 200:
                self.confirmed.append(key)
                if witness.request("GET", f"/kv/{key}")[0] == 404:
                    self.lost.append(key)

    def await_writes(self) -> None:
        goal = len(self.confirmed) + WRITES
        self.until(lambda: len(self.confirmed) >= goal, "further writes are confirmed")

    def add(self) -> None:
        process = self.start()
        self.until(process.is_ready, "the new process is ready")
        self.serving = [*self.serving, process]

    def remove_oldest(self, stop: Callable[[subprocess.Popen[bytes]], None]) -> int:
        """Stops the oldest process while it still gets requests, and returns its exit status."""
        child = self.serving[0].child
        stop(child)
        status = child.wait(TIMEOUT)
        self.serving = self.serving[1:]
        self.publish_seeds()
        return status

    def assert_nothing_is_lost(self) -> None:
        self.await_writes()
        self.done.set()
        for writer in self.writers:
            writer.result()
        for process in self.serving:
            for key in self.confirmed:
                self.read_back(process, key)
        self.assertEqual(self.lost[:10], [], "confirmed writes are missing")
        print(f"{len(self.confirmed)} confirmed writes are on all three processes")

    def read_back(self, process: Process, key: str) -> None:
        """A stale replica may refuse the read for a while, but must not deny the key."""

        def is_answered() -> bool:
            status, value = process.request("GET", f"/kv/{key}")
            if status != 503 and (status, value) != (200, key):
                self.lost.append(key)
            return status != 503

        self.until(is_answered, "the replica is fresh")

    def await_members(self, timeout: float) -> None:
        def is_settled(process: Process) -> bool:
            return process.members().items() >= {"alive": 3, "suspected": 0, "failed": 0}.items()

        self.until(lambda: all(map(is_settled, self.serving)), "only live members count", timeout)

    def test_two_rolling_updates_lose_no_confirmed_write(self) -> None:
        for _ in range(6):
            self.await_writes()
            self.add()
            self.assertEqual(self.remove_oldest(subprocess.Popen.terminate), 0)
            # This is too soon for the failure detector, so only an announced departure passes.
            self.await_members(timeout=3)
        self.assert_nothing_is_lost()

    def test_crashed_processes_are_replaced_and_lose_no_confirmed_write(self) -> None:
        for _ in range(3):
            self.await_writes()
            self.remove_oldest(subprocess.Popen.kill)
            self.add()
            self.await_members(TIMEOUT)
        self.assert_nothing_is_lost()


if __name__ == "__main__":
    unittest.main()
