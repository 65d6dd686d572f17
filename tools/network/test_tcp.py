#!/usr/bin/env python3
"""Agents over TCP, on hosts that drop all UDP.

    cargo build
    sudo tools/network/test_tcp.py

It needs `ip`, `tc`, `nft`, `openssl` and nginx with its stream module, and uses only network
namespaces of its own.
"""

import re
import subprocess
import sys
import unittest
from contextlib import ExitStack
from pathlib import Path

from hosts import COMMAND, PATIENCE, Host, memory, network, until

MANUAL = Path(__file__).parents[2] / "docs/agent/transports.md"


def drop(host: Host, table: str, match: str) -> None:
    """Drops the packets that arrive and match."""
    host.shell(f"""nft 'add table inet {table}
        add chain inet {table} in {{ type filter hook input priority 0; }}
        add rule inet {table} in {match} counter drop'""")


def dropped(host: Host, table: str) -> int:
    return int(re.findall(r"packets (\d+)", host.shell(f"nft list table inet {table}"))[0])


class Tcp(unittest.TestCase):
    """With a shared key. The last host is that of the clients."""

    port = 7101

    def setUp(self) -> None:
        *self.hosts, self.client = network(self.enterContext(ExitStack()), 6)
        self.folder, self.seed = self.client.folder, self.address(self.hosts[0])
        self.access = self.secure()
        (self.folder / "node.toml").write_text('[[handler]]\nquery = "echo"\ncommand = ["cat"]')
        (self.folder / "titles").write_text("blue train\n")
        for host in [*self.hosts, self.client]:
            drop(host, "datagrams", "meta l4proto udp")

    def secure(self) -> list[str]:
        """The flags of members and clients."""
        self.call(self.client, "keygen", f"{self.folder}/key")
        return ["--transport=tcp", f"--key-file={self.folder}/key"]

    def address(self, host: Host) -> str:
        return f"10.9.0.{self.hosts.index(host) + 1}:{self.port}"

    def call(self, host: Host, *arguments: str) -> str:
        result = host.call(*arguments)
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr + host.log())
        return result.stdout

    def start(self, host: Host) -> subprocess.Popen[bytes]:
        seed = self.address(host) if host is self.hosts[0] else self.seed
        flags = f"""{" ".join(self.access)} --bind=0.0.0.0:7101 --advertise={self.address(host)}
            --join={seed} --config={self.folder}/node.toml
            --share-list={self.folder}/titles"""
        return host.start(flags, probe_ms=1000)

    def start_cluster(self, size: int) -> list[subprocess.Popen[bytes]]:
        del self.hosts[size:]
        processes = [self.start(host) for host in self.hosts]
        self.await_members()
        return processes

    def await_members(self) -> None:
        expected = [self.address(host) for host in self.hosts]
        until(lambda: all(it.members() == expected for it in self.hosts), "all list each other")
        until(lambda: all(it.status()["ready"] for it in self.hosts), "all are ready")

    def subscribe(self, host: Host) -> Path:
        """Returns the file with the messages, when the first host's arrive there."""
        host.spawn("orders", str(COMMAND), "subscribe", "orders")
        file, first = host.folder / "orders", self.hosts[0]
        until(lambda: first.call("publish", "orders", "?") and file.read_text(), "it subscribes")
        return file

    def connect(self, kind: str, count: int) -> subprocess.Popen[bytes]:
        """Opens connections to the first node, which last as long as the process."""
        script = str(Path(__file__).with_name("connections.py"))
        arguments = [self.address(self.hosts[0]), kind, str(count), str(self.folder)]
        (self.client.folder / kind).write_text("")
        process = self.client.spawn(kind, sys.executable, script, *arguments)
        until((self.client.folder / kind).read_text, "the connections are open")
        return process

    def test_each_service_clients_and_a_crash(self) -> None:
        processes = self.start_cluster(3)
        one, two, three = self.hosts
        long, by_all = "x" * 100_000, ["--all", "--within=60s"]
        self.assertIn("3 of 3", self.call(two, "send", *by_all, long))
        until(lambda: long in three.output(), "the broadcast is printed")
        self.call(three, "kv", "put", *by_all, "key", long)
        self.assertEqual(self.call(one, "kv", "get", "key").strip(), long)
        orders = self.subscribe(three)
        self.call(one, "publish", *by_all, "orders", long)
        until(lambda: long in orders.read_text(), "the publication is printed")
        self.assertEqual(self.call(one, "query", *by_all, "--json", "echo", "hi!").count("hi!"), 3)
        for host in self.hosts:
            self.call(host, "gauge", "set", "load", "111")
        self.assertIn("333", self.call(two, "stats", *by_all, "load"))

        via = [f"--via={self.address(two)}", *self.access]
        self.assertIn("3 of 3", self.call(self.client, "send", *via, *by_all, long))
        self.assertEqual(self.call(self.client, "search", *via, "blue").count("blue train"), 3)
        self.assertEqual([dropped(it, "datagrams") for it in self.hosts], [0, 0, 0])
        self.assertIn("--transport", self.client.call("send", via[0], "--within=2s", "x").stderr)
        self.assertGreater(dropped(two, "datagrams"), 0)

        processes[2].kill()
        until(lambda: f"{self.address(three)} failed" in one.members(), "the crash is noticed")
        again = self.start(three)
        self.await_members()
        until(lambda: long in three.call("kv", "get", "key").stdout, "it has the map again")
        again.terminate()
        self.assertEqual(again.wait(PATIENCE), 0)
        until(lambda: len(one.members()) == 2, "it has left")

    def test_a_seed_is_reached_at_another_address_than_it_advertises(self) -> None:
        self.seed = f"10.9.0.99:{self.port}"
        self.hosts[0].shell("ip address add 10.9.0.99/24 dev eth0")
        self.start_cluster(3)
        flags = [f"--via={self.seed}", *self.access, "--all", "--within=60s"]
        self.assertIn("3 of 3", self.call(self.client, "send", *flags, "hello"))

    def test_a_connection_that_a_firewall_forgets_is_replaced(self) -> None:
        self.start_cluster(2)
        one, two = self.hosts
        sockets = one.shell(f"ss -Htn state established dst {self.address(two)}")
        drop(two, "forgotten", "tcp sport " + re.findall(r"10\.9\.0\.1:(\d+)", sockets)[0])
        self.assertIn("2 of 2", self.call(one, "send", "--all", "--within=60s", "hello"))
        self.assertGreater(dropped(two, "forgotten"), 0)

    def test_bulk_data_on_a_slow_link_with_loss_fails_no_member(self) -> None:
        self.start_cluster(5)
        files = [self.subscribe(host) for host in self.hosts[1:]]
        for host in self.hosts:
            host.shell("""
                ip link set eth0 gso_max_segs 1
                tc qdisc add dev eth0 root tbf rate 8mbit burst 4000 latency 100ms""")
            drop(host, "loss", "iifname eth0 numgen random mod 100 < 2")
        line = "x" * 100_000
        (self.folder / "bulk").write_text(f"{line}\n" * 80)
        self.hosts[0].shell(f"{COMMAND} publish --lines orders < {self.folder}/bulk")
        until(lambda: all(it.read_text().count(line) == 80 for it in files), "all has arrived")
        for host in self.hosts:
            self.assertGreater(dropped(host, "loss"), 0)
            self.assertNotIn("failed: ", host.log())
        print(sum(it.log().count("suspected: ") for it in self.hosts), "suspicions")

    def fill_uplink(self, kilobits: int, queue: str, congestion_control: str) -> None:
        """One member publishes to four others as much as its uplink carries in 20 seconds."""
        one = self.hosts[0]
        one.shell(f"ip route change 10.9.0.0/24 dev eth0 congctl {congestion_control}")
        self.start_cluster(5)
        files = [self.subscribe(host) for host in self.hosts[1:]]
        one.shell(f"tc qdisc add dev eth0 root tbf rate {kilobits}kbit burst 4000 latency {queue}")
        line, count = "x" * 20_000, kilobits // 32
        (self.folder / "bulk").write_text(f"{line}\n" * count)
        one.shell(f"{COMMAND} publish --lines orders < {self.folder}/bulk")
        until(lambda: all(it.read_text().count(line) == count for it in files), "all has arrived")
        self.assertRegex(one.shell("tc -s qdisc show dev eth0"), "overlimits [1-9]")
        for host in self.hosts:
            self.assertNotIn("failed: ", host.log())

    def test_a_full_uplink_with_a_short_queue_fails_no_member(self) -> None:
        self.fill_uplink(256, "100ms", "cubic")

    def test_a_full_uplink_with_a_long_queue_fails_no_member(self) -> None:
        self.fill_uplink(512, "2s", "reno")

    def test_a_tunnel_that_drops_large_packets_fails_no_member(self) -> None:
        for host in [*self.hosts, self.client]:
            host.shell("ip link set eth0 gso_max_segs 1")
            drop(host, "tunnel", "iifname eth0 ip length > 1280")
        self.start_cluster(3)
        long = ["--all", "--within=60s", "x" * 5000]
        for host in self.hosts:
            self.assertIn("3 of 3", self.call(host, "send", *long))
        via = [f"--via={self.seed}", *self.access]
        self.assertIn("3 of 3", self.call(self.client, "send", *via, *long))
        for host in self.hosts:
            self.assertGreater(dropped(host, "tunnel"), 0)
            self.assertNotIn("failed: ", host.log())

    def test_both_ends_name_a_closed_port(self) -> None:
        one, two = self.hosts[:2]
        self.start_cluster(1)
        self.hosts.append(two)
        drop(two, "closed", "tcp dport 7101")
        self.start(two)
        until(lambda: f"connects back to {self.address(two)}" in two.log(), "the new node warns")
        until(lambda: f"cannot connect to {self.address(two)}" in one.log(), "the seed warns")
        two.shell("nft delete table inet closed")
        self.await_members()

    def test_dead_connections_give_their_slots_to_new_ones(self) -> None:
        one, two = self.hosts[:2]
        self.start_cluster(1)
        for _ in range(2):
            self.connect("member", 499)
        self.hosts.append(two)
        self.start(two)
        self.await_members()
        connections = one.status()["connections"]
        self.assertEqual((connections["incoming"], connections["rejected"]), (640, 0))

    def test_an_idle_connection_takes_little_memory(self) -> None:
        [node] = self.start_cluster(1)
        before = memory(node)
        self.connect("member", 500)
        self.assertGreaterEqual(self.hosts[0].status()["connections"]["incoming"], 500)
        each = (memory(node) - before) // 500
        print(f"{type(self).__name__}: {each} bytes for each connection")
        self.assertLess(each, 24_000)

    def test_clients_and_silent_connections_leave_slots_for_members(self) -> None:
        one, two = self.hosts[:2]
        self.start_cluster(1)
        self.connect("client", 260)
        until(lambda: one.status()["connections"]["rejected"] == 4, "four are rejected")
        self.assertIn("the limit of 256 connections from clients", one.log())
        self.connect("silent", 900)
        self.hosts.append(two)
        self.start(two)
        self.await_members()
        self.assertIn("the limit of 1024 incoming connections", one.log())
        established = "ss -Htn state established sport 7101 | wc -l"
        until(lambda: int(one.shell(established)) < 260, "the silent ones are closed")


class Tls(Tcp):
    """With certificates."""

    def secure(self) -> list[str]:
        script = Path(__file__).with_name("certify")
        return self.client.shell(f"{script} {self.folder}").splitlines()


class BehindNginx(Tcp):
    """Each node can be reached only through the proxy of the manual, on its host."""

    port = 17101

    def setUp(self) -> None:
        super().setUp()
        recipe = MANUAL.read_text().split("```nginx")[1].split("```")[0]
        for host in self.hosts:
            drop(host, "direct", "iifname eth0 tcp dport 7101")
            (host.folder / "nginx.conf").write_text(f"""
                load_module /usr/lib/nginx/modules/ngx_stream_module.so;
                daemon off; master_process off; pid pid;
                events {{ worker_connections 4096; }} {recipe}""")
            nginx = f"prlimit --nofile=4096 nginx -p {host.folder} -e errors -c nginx.conf"
            host.spawn("nginx", *nginx.split())
            until((host.folder / "pid").exists, "nginx listens")


if __name__ == "__main__":
    # Ctrl-C lets the current test end its processes.
    unittest.main(catchbreak=True)
