#!/usr/bin/env python3
"""A cluster of two releases scales in, replaces crashed members, and has a lagging replica.

    cargo build
    sudo RUMORMILL_RELEASED=$(tools/released/build c0e97921) tools/network/test_mixed_churn.py

The test needs `ip` and `tc`, and uses only network namespaces of its own.
"""

import os
import signal
import subprocess
import unittest
from contextlib import ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory

from hosts import PATIENCE, Host, behind, until

HOSTS = 10

SLOW_LINK = "root tbf rate 256kbit burst 4000 latency 100ms"

KEYS = 2000
"""With values of 2 kB, the keys take the slow link two minutes."""

ABSENT, STALE = 1, 2
"""The exit statuses of `kv get --refuse-stale`."""


def address(number: int) -> str:
    """The address of the node on a host."""
    return f"10.9.0.{number + 1}:7101"


class MixedCluster(unittest.TestCase):
    """Hosts have numbers from 0. Host 0 is the seed, and never ends."""

    def setUp(self) -> None:
        self.switch = Host(self.enterContext(ExitStack()))
        self.hosts = behind(self.switch, HOSTS)
        self.nodes: dict[int, subprocess.Popen[bytes]] = {}
        """The running nodes, by their hosts."""

    def tearDown(self) -> None:
        statuses = [self.hosts[number].status() for number in self.nodes]
        self.assertEqual(len({it["version"] for it in statuses}), 2)
        for status in statuses:
            refused = status["counters"]["incoming"]["refused"]
            for cause in ("unknown_kind", "garbled", "trailing"):
                self.assertEqual(refused[cause], 0, cause)

    def start(self, current: list[int], released: list[int], current_flags: str = "") -> None:
        """Starts nodes of the two releases."""
        for number in sorted(current + released):
            flags = f"--bind={address(number)} --join={address(0)} --name=n{number}"
            if number in released:
                self.hosts[number].command = os.environ["RUMORMILL_RELEASED"]
            else:
                flags += f" {current_flags}"
            self.nodes[number] = self.hosts[number].start(flags, probe_ms=1000)

    def end(self, numbers: list[int], by: signal.Signals) -> None:
        """Ends these nodes at the same time."""
        nodes = [self.nodes.pop(number) for number in numbers]
        for node in nodes:
            node.send_signal(by)
        for node in nodes:
            self.assertEqual(node.wait(PATIENCE), 0 if by == signal.SIGTERM else -by)

    def await_lists(self, failed: tuple[int, ...] = ()) -> None:
        """Each node must be ready, and list only the running nodes and these failed ones."""
        truth = sorted([*map(address, self.nodes), *(f"{address(it)} failed" for it in failed)])
        hosts = [self.hosts[number] for number in self.nodes]
        until(lambda: all(it.members() == truth for it in hosts), f"each node lists {truth}")
        until(lambda: all(it.status()["ready"] for it in hosts), "each node is ready")

    def assert_healthy(self) -> None:
        """Each node must have the right list and a fresh map, and get all confirmations."""
        self.await_lists()
        for number in self.nodes:
            sent = self.hosts[number].call("send", "--all", "--within=30s", "hello")
            self.assertIn(f"{len(self.nodes)} of {len(self.nodes)} members", sent.stdout, sent)
        until(lambda: all(self.get(it, "none") == ABSENT for it in self.nodes), "maps are fresh")

    def get(self, number: int, key: str) -> int:
        """The exit status of a read that must be fresh."""
        return self.hosts[number].call("kv", "get", key, "--refuse-stale").returncode

    def test_a_majority_of_current_nodes_leaves_at_once(self) -> None:
        self.start(current=[0, 3, 4, 5, 6, 7, 8, 9], released=[1, 2])
        self.assert_healthy()
        self.end([3, 4, 5, 6, 7, 8, 9], signal.SIGTERM)
        self.assert_healthy()

    def test_a_majority_of_released_nodes_leaves_in_turn(self) -> None:
        self.start(current=[0, 1], released=[2, 3, 4, 5, 6, 7, 8, 9])
        self.assert_healthy()
        for number in range(3, HOSTS):
            self.end([number], signal.SIGTERM)
        self.assert_healthy()

    def test_each_release_forgets_a_replaced_member_on_request(self) -> None:
        self.start(current=[0, 2, 4], released=[1, 3, 5])
        self.assert_healthy()
        self.end([4, 5], signal.SIGKILL)
        self.start(current=[6], released=[7])
        self.await_lists(failed=(4, 5))
        for asker, crashed in ((0, 5), (1, 4)):
            forgotten = self.hosts[asker].call("members", "forget", f"n{crashed}")
            self.assertEqual(forgotten.returncode, 0, forgotten)
        self.assert_healthy()

    def test_new_members_replace_crashed_ones_beside_a_released_minority(self) -> None:
        self.start(current=[0, 2, 3, 4, 6], released=[1, 5], current_flags="--replace-crashed")
        self.assert_healthy()
        self.end([5, 6], signal.SIGKILL)
        self.await_lists(failed=(5, 6))
        self.start(current=[7, 8], released=[], current_flags="--replace-crashed")
        self.assert_healthy()

    def test_released_members_count_among_the_answers_to_complete_seeds(self) -> None:
        seeds = Path(self.enterContext(TemporaryDirectory())) / "seeds"
        seeds.write_text("".join(f"{address(number)}\n" for number in range(6)))
        flags = f"--scheduler=complete-seeds --join=file:{seeds}"
        self.start(current=[0, 3, 4], released=[1, 2, 5], current_flags=flags)
        self.assert_healthy()
        self.end([3, 4, 5], signal.SIGKILL)
        seeds.write_text("".join(f"{address(number)}\n" for number in range(3)))
        self.assert_healthy()

    def test_half_of_the_members_crash_under_partial_seeds(self) -> None:
        flags = "--scheduler=partial-seeds --member-retention=60s"
        self.start(current=[0, 3, 4], released=[1, 2, 5], current_flags=flags)
        self.assert_healthy()
        self.end([3, 4, 5], signal.SIGKILL)
        self.await_lists(failed=(3, 4, 5))
        refused = self.hosts[1].call("send", "--all", "--within=1s", "hello")
        self.assertNotEqual(refused.returncode, 0, refused)
        self.assert_healthy()

    def test_a_current_replica_lags_behind_a_released_writer(self) -> None:
        self.check_lag(writer=1, slow=2)

    def test_a_released_replica_lags_behind_a_current_writer(self) -> None:
        self.check_lag(writer=0, slow=3)

    def check_lag(self, writer: int, slow: int) -> None:
        """Only the slow replica may be stale, and it must stay so until it has all keys."""
        self.start(current=[0, 2, 4], released=[1, 3, 5])
        self.assert_healthy()
        self.switch.shell(f"tc qdisc add dev p{slow + 1} {SLOW_LINK}")
        host = self.hosts[writer]
        lines = "\n".join(f"{key}=".ljust(2000, "x") for key in range(KEYS))
        command = [*host.inside, host.command, "kv", "import", "--at-least=5", "--within=60s"]
        subprocess.check_output(command, input=lines, text=True, timeout=PATIENCE)

        last = str(KEYS - 1)
        until(lambda: self.get(slow, last) == STALE, "the slow replica is stale")
        others = set(self.nodes) - {slow}
        until(lambda: all(self.get(it, last) == 0 for it in others), "the others are fresh")
        self.assertLess(self.hosts[slow].status()["map"]["keys"], KEYS)

        self.switch.shell(f"tc qdisc del dev p{slow + 1} root")
        until(lambda: self.get(slow, last) != STALE, "the slow replica is fresh")
        self.assertEqual(self.hosts[slow].status()["map"]["keys"], KEYS)
        self.assert_healthy()


if __name__ == "__main__":
    unittest.main()
