#!/usr/bin/env python3
"""Nodes that find their seeds in SRV records, of dnsmasq and of a server like Consul.

    cargo build --features srv
    sudo tools/network/test_srv.py

It needs `ip` and `dnsmasq`, and uses only the loopback of network namespaces of its own.
"""

import json
import subprocess
import sys
import unittest
from contextlib import ExitStack
from pathlib import Path

from hosts import Host, until

NAME = "_gossip._udp.shop.test"
SEED = f"dnssrv+{NAME}@127.0.0.1:8600"


def record(target: str, port: int) -> str:
    return f"--srv-host={NAME},{target}.shop.test,{port}"


class Records(unittest.TestCase):
    def setUp(self) -> None:
        self.host = Host(self.enterContext(ExitStack()))
        self.server: subprocess.Popen[bytes] | None = None

    def serve(self, *records: str, port: int = 8600) -> None:
        """Replaces the DNS server. It knows the target `one`, and forwards no query."""
        self.stop_server()
        starts = self.host.log().count("started, version")
        alone = ("--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--local=/test/")
        listening = ("--listen-address=127.0.0.1", "--bind-interfaces", f"--port={port}")
        options = (*alone, *listening, "--no-daemon", "--host-record=one.shop.test,127.0.0.1")
        self.server = self.host.spawn("dns", "dnsmasq", *options, *records)
        until(lambda: self.host.log().count("started, version") > starts, "dnsmasq listens")

    def serve_shortened(self, arguments: str) -> None:
        """Replaces the DNS server by one whose answers over UDP have only two records."""
        self.stop_server()
        starts = self.host.log().count("shortening server listens")
        script = str(Path(__file__).with_name("shortening_dns.py"))
        self.server = self.host.spawn("dns", sys.executable, script, *arguments.split())
        until(lambda: self.host.log().count("shortening server listens") > starts, "it listens")

    def stop_server(self) -> None:
        if self.server:
            self.server.kill()
            self.server.wait()
        self.server = None

    def start(self, port: int, flags: str = "", ip: str = "127.0.0.1") -> None:
        self.host.start(f"--bind={ip}:{port} --name=n{port} {flags}")

    def await_members(self, port: int, *others: int) -> None:
        """Waits until the node at this port lists all these others as alive."""

        def lists_all() -> bool:
            listed = self.host.call("members", "--state=alive", f"--node=127.0.0.1:{port}").stdout
            return all(f" n{other} " in listed for other in others)

        until(lists_all, f"{port} lists {others}")

    def await_log(self, text: str) -> None:
        until(lambda: text in self.host.log(), f"the log has {text!r}")

    def await_problems(self, port: int, *causes: str) -> None:
        def has_them() -> bool:
            status = self.host.call("status", "--json", f"--node=127.0.0.1:{port}").stdout
            problems = json.loads(status)["seed_problems"]
            return tuple(problem["cause"] for problem in problems) == causes

        until(has_them, f"the problems of {port} are {causes}")

    def tcp_connections(self) -> int:
        """The number of TCP connections that were accepted in the namespace."""
        names, counts = map(str.split, self.host.shell("grep Tcp: /proc/net/snmp").splitlines())
        return int(counts[names.index("PassiveOpens")])

    def test_nodes_and_a_client_meet_through_the_dns_server_of_the_system(self) -> None:
        settings = self.host.folder / "resolv.conf"
        settings.write_text("nameserver 127.0.0.1\nsearch shop.test\n")
        script = f'mount --bind {settings} /etc/resolv.conf && exec "$@"'
        self.host.inside += ["unshare", "--mount", "sh", "-c", script, "sh"]
        self.serve(record("one", 7101), record("one", 7102), record("unknown", 7103), port=53)
        self.start(7101, f"--join=dnssrv+{NAME}")
        self.start(7102, "--join=dnssrv+_gossip._udp")
        self.await_members(7101, 7102)
        sent = self.host.call("send", f"--via=dnssrv+{NAME}", "--within=60s", "hello")
        self.assertIn("2 of 2 members have it", sent.stdout, sent.stderr)

    def test_a_node_follows_records_that_change(self) -> None:
        self.serve(record("one", 7101))
        self.start(7101)
        self.start(7102, ip="127.0.0.2")
        self.start(7103, f"--join={SEED}")
        self.await_members(7103, 7101)
        # This option attaches no address to the SRV record, so the node must ask for the address.
        self.serve(record("two", 7102), "--address=/two.shop.test/127.0.0.2")
        self.await_members(7103, 7101, 7102)

    def test_an_answer_that_is_too_long_for_udp_comes_over_tcp(self) -> None:
        unknown = [record(f"{'x' * 60}{number}", 7000) for number in range(80)]
        self.serve(*unknown[:40], record("one", 7101), *unknown[40:])
        self.start(7101)
        self.start(7102, f"--join={SEED}")
        self.await_members(7102, 7101)
        self.assertGreater(self.tcp_connections(), 0)

    def test_a_silently_shortened_answer_hides_no_seed(self) -> None:
        self.serve_shortened("7098 7099 7101")
        self.start(7101)
        self.start(7102, f"--join={SEED}")
        self.await_members(7102, 7101)

    def test_a_part_of_the_records_serves_for_joining_and_forgets_nobody(self) -> None:
        """The answers lack the crashed member, and otherwise have all members that run."""
        self.serve_shortened("--udp-only 7101 7102")
        flags = f"--join={SEED} --scheduler=complete-seeds --expected-size=1"
        lost = self.host.start("--bind=127.0.0.1:7101 --name=n7101")
        self.start(7102, flags)
        self.await_members(7102, 7101)
        self.await_problems(7102, "udp_only")
        lost.kill()
        self.await_log("the majority is lost")

        self.serve_shortened("--failing=7103 7102 7103")
        self.await_problems(7102, "lookup")
        self.assertNotIn("forgot", self.host.log())

        self.serve_shortened("7102")
        self.await_log("forgot 127.0.0.1:7101")
        self.await_problems(7102)

    def test_a_node_waits_for_a_server_that_is_down(self) -> None:
        self.start(7101)
        self.start(7102, f"--join={SEED}")
        self.await_log(f"cannot join through {SEED}: the DNS server has sent no SRV records")
        self.assertEqual(self.host.call("status", "--node=127.0.0.1:7102").returncode, 1)
        self.serve(record("one", 7101))
        self.await_members(7102, 7101)

    def test_a_node_keeps_its_seeds_while_the_server_is_down(self) -> None:
        self.serve(record("one", 7101))
        self.start(7102, f"--join={SEED}")
        self.await_log(f"{SEED}, which is 127.0.0.1:7101")
        self.stop_server()
        self.await_log("the DNS server has sent no SRV records")
        self.start(7101)
        self.await_members(7102, 7101)

    def test_useless_records_are_explained(self) -> None:
        self.serve(record("unknown", 7101), "--srv-host=_none._udp.shop.test")
        for port, name, cause in [
            (7101, NAME, "the DNS server has no address for the target unknown.shop.test"),
            (7102, "_none._udp.shop.test", "its SRV records name no target"),
            (7103, "_other._udp.shop.test", "the DNS server has no SRV records"),
        ]:
            self.start(port, f"--join=dnssrv+{name}@127.0.0.1:8600")
            self.await_log(cause)


if __name__ == "__main__":
    unittest.main()
