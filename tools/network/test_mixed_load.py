#!/usr/bin/env python3
"""A cluster of two releases under load, in which one member has a slow link.

    cargo build
    sudo RUMORMILL_RELEASED=$(tools/released/build c0e97921) tools/network/test_mixed_load.py

A node of each release sends at full speed. Every member must get everything, and no member may be
declared failed. The test needs `ip` and `tc`, and uses only network namespaces of its own.
"""

import json
import os
import subprocess
import unittest
from collections.abc import Callable
from contextlib import ExitStack
from typing import Any

from hosts import PATIENCE, Host, behind, until

NODES = 14
"""Enough nodes for topics and the map to use relays, and for a broadcast to plan its tree."""

LINES = 5000
"""Each sender has this many lines of 2 kB, which is more than a node buffers for a slow member."""

SLOW_LINK = "root tbf rate 8mbit burst 4000 latency 100ms"


def lines_of(sender: Host) -> list[str]:
    """What a sender sends. Each line serves as a message, or as a key with its value."""
    return [f"{sender.name}/{number:05}=".ljust(2000, "x") for number in range(LINES)]


def documents(text: str) -> list[Any]:
    """The complete JSON lines of a text."""
    return [json.loads(line) for line in text.split("\n")[:-1]]


class SlowCurrentMember(unittest.TestCase):
    slow = 3
    """The number of the slow host. The hosts with even numbers run the release."""

    def setUp(self) -> None:
        self.switch = Host(self.enterContext(ExitStack()))
        self.hosts = behind(self.switch, NODES)
        self.senders = self.hosts[:2]
        self.switch.shell(f"tc qdisc add dev p{self.slow} {SLOW_LINK}")
        self.hosts[self.slow - 1].shell(f"tc qdisc add dev eth0 {SLOW_LINK}")
        for number, host in enumerate(self.hosts, 1):
            if number % 2 == 0:
                host.command = os.environ["RUMORMILL_RELEASED"]
            addresses = f"--bind=10.9.0.{number}:7101 --join=10.9.0.1:7101"
            host.start(f"{addresses} --zone=zone-{number % 3} --events", probe_ms=1000)
        self.await_all(lambda it: len(it.members()) == NODES, "lists all members")
        self.await_all(lambda it: it.status()["ready"], "is ready")
        self.assertEqual(len({it.status()["version"] for it in self.senders}), 2)

    def tearDown(self) -> None:
        shaping = self.switch.shell(f"tc -s qdisc show dev p{self.slow}")
        self.assertRegex(shaping, "overlimits [1-9]")
        for host in self.hosts:
            events = {it["event"] for it in documents(host.output())}
            self.assertFalse(events & {"failed", "missed"}, host.log())
            refused = host.status()["counters"]["incoming"]["refused"]
            for cause in ("unknown_kind", "garbled", "trailing"):
                self.assertEqual(refused[cause], 0, cause)

    def await_all(self, holds: Callable[[Host], object], what: str) -> None:
        until(lambda: all(map(holds, self.hosts)), f"each node {what}")

    def send(self, *arguments: str) -> None:
        """Both senders pass their lines to this subcommand at the same time."""
        clients = []
        for host in self.senders:
            path = host.folder / "lines"
            path.write_text("\n".join(lines_of(host)))
            with path.open() as lines:
                client = subprocess.Popen([*host.inside, host.command, *arguments], stdin=lines)
            self.enterContext(client)
            self.addCleanup(client.kill)
            clients.append(client)
        self.assertEqual([it.wait(2 * PATIENCE) for it in clients], [0, 0])

    def assert_has_all_lines(self, host: Host, lines: list[str]) -> None:
        """The host must have the lines of the other senders once each, and in their order."""
        for sender in set(self.senders) - {host}:
            own = [it for it in lines if it.startswith(f"{sender.name}/")]
            problem = f"{host.name} has {len(own)} lines of {sender.name}\n{host.log()}"
            self.assertTrue(own == lines_of(sender), problem)

    def test_broadcasts(self) -> None:
        self.send("send")
        for sender in self.senders:
            last = sender.call("send", "--all", "--processed", "--within=80s", "last")
            self.assertIn(f"{NODES} of {NODES} members", last.stdout, last.stderr)
        for host in self.hosts:
            self.assert_has_all_lines(host, [it.get("text", "") for it in documents(host.output())])

    def test_a_topic(self) -> None:
        def received(host: Host) -> list[str]:
            lines = (host.folder / "topic").read_text().splitlines()
            return [it.removeprefix("load\t") for it in lines]

        for host in self.hosts:
            host.spawn("topic", host.command, "subscribe", "load")
        self.await_all(lambda it: "subscribed" in it.log(), "has subscribed")
        self.send("publish", "load", "--lines")
        for sender in self.senders:
            last = sender.call("publish", "load", "--all", "--within=80s", "last")
            self.assertIn(f"{NODES} of {NODES} ", last.stdout, last.stderr)
        self.await_all(lambda it: received(it).count("last") == 2, "has the last messages")
        for host in self.hosts:
            self.assert_has_all_lines(host, received(host))

    def test_the_map(self) -> None:
        self.send("kv", "import", "--all", "--within=170s")
        # The confirmations have counted all members, so no replica may need more time.
        for host in self.hosts:
            entries = documents(host.call("kv", "export", "--allow-stale").stdout)
            lines = [f"{it['key']}={it['text']}" for it in entries if "key" in it]
            self.assert_has_all_lines(host, lines)


class SlowReleasedMember(SlowCurrentMember):
    slow = 4


if __name__ == "__main__":
    unittest.main()
