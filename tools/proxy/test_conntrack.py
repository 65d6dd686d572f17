"""A container that returns with another address behind its published port."""

import unittest
from contextlib import ExitStack

from hosts import container, network, until
from manual import recipe

FLAGS = "--bind=0.0.0.0:7101 --advertise=10.9.0.2:17101 --join=10.9.0.1:7101"


class Conntrack(unittest.TestCase):
    def test_it_rejoins_when_the_stale_entry_is_deleted(self) -> None:
        seed, host = network(self.enterContext(ExitStack()), 2)
        inner = container(host, 17101)
        seed.start("--bind=10.9.0.1:7101")
        first = inner.start(FLAGS)
        until(lambda: inner.status().get("ready"), "the container has joined")
        first.kill()
        first.wait()

        inner.shell("""
            ip address flush dev eth0; ip address add 172.17.0.3/16 dev eth0
            ip route add default via 172.17.0.1""")
        host.shell("""nft 'flush chain ip nat in
            add rule ip nat in iifname eth0 udp dport 17101 dnat to 172.17.0.3:7101'""")
        inner.start(FLAGS)
        until(lambda: "another address" in inner.call("status").stdout, "it names the symptom")

        # It fails if it finds no entry.
        host.shell(f"set +e; exec 2>&1; {recipe('conntrack')} true")
        until(lambda: inner.status().get("ready"), "the container has rejoined")
