#!/usr/bin/env python3
"""Path MTU discovery between hosts with jumbo frames.

    cargo build
    sudo tools/network/test_mtu.py

It needs `ip` and `nft`, and uses only network namespaces of its own.
"""

import unittest
from contextlib import ExitStack

from hosts import Host, until

PROBES = 10
"""More large datagrams than this during one transfer cannot all be probes."""


class Ipv4(unittest.TestCase):
    address = "10.9.0.{}:7101"
    bind = "0.0.0.0:7101"

    def start(self, mtu: int, flags: str = "") -> None:
        """Starts a sender and a receiver at the ends of one link."""
        cleanup = self.enterContext(ExitStack())
        self.sender, self.receiver = Host(cleanup), Host(cleanup)
        self.sender.shell(f"ip link add eth0 type veth peer name eth0 netns {self.receiver.name}")
        for number, host in enumerate([self.sender, self.receiver], 1):
            # Without gso_max_segs, a batch of datagrams would cross the link as one packet.
            host.shell(f"""
                ip link set eth0 mtu {mtu} gso_max_segs 1 up
                ip address add 10.9.0.{number}/24 dev eth0
                ip address add fd00::{number}/64 dev eth0 nodad""")
            own, seed = self.address.format(number), self.address.format(1)
            host.start(f"--bind={self.bind} --advertise={own} --join={seed} {flags}", 1000)
        until(lambda: len(self.sender.members()) == 2, "the nodes list each other")

    def transfer(self) -> int:
        """Sends 1 MB, of which nothing may be dropped. Returns the number of large datagrams."""
        before = self.sender.status()["totals"]["large_datagrams"]
        for _ in range(10):
            sent = self.sender.call("send", "--all", "--within=30s", "x" * 100_000)
            self.assertIn("2 of 2 members have it", sent.stdout, sent.stderr)
        status = self.sender.status()
        self.assertEqual(status["totals"]["dropped_frames"], 0)
        self.assertEqual(status["counters"]["outgoing"]["failures"]["other"], 0)
        return int(status["totals"]["large_datagrams"] - before)

    def fragments(self) -> int:
        """The number of IP fragments that the sender's host has created."""
        lines = self.sender.shell("nstat -asz IpFragCreates Ip6FragCreates").splitlines()
        return sum(int(line.split()[1]) for line in lines[1:])

    def assert_survives(self, host: Host, shrinking: str) -> None:
        until(lambda: self.transfer() > 5 * PROBES, "data travels in large datagrams")
        host.shell(shrinking)
        self.assertGreater(self.transfer(), 0)
        self.assertLess(self.transfer(), PROBES)
        self.assertEqual(self.fragments(), 0)

    def test_the_own_interface_shrinks(self) -> None:
        self.start(9000)
        self.assert_survives(self.sender, "ip link set eth0 mtu 1500")

    def test_the_path_becomes_a_black_hole(self) -> None:
        self.start(9000)
        rule = """nft 'add table inet mtu
            add chain inet mtu in { type filter hook input priority 0; }
            add rule inet mtu in meta length > 1500 drop'"""
        self.assert_survives(self.receiver, rule)

    def test_a_raised_max_datagram_is_still_fragmented_after_a_probe(self) -> None:
        self.start(1500, "--max-datagram=3000")
        until(self.transfer, "the sender has probed")
        before = self.fragments()
        self.assertLess(self.transfer(), PROBES)
        self.assertGreater(self.fragments(), before + 500)

    def test_a_flag_turns_discovery_off(self) -> None:
        self.start(9000, "--no-mtu-discovery")
        self.assertEqual(self.transfer(), 0)


class Ipv6(Ipv4):
    address = "[fd00::{}]:7101"
    bind = "[::]:7101"


class Ipv4OnAnIpv6Socket(Ipv4):
    bind = "[::]:7101"


if __name__ == "__main__":
    unittest.main()
