#!/usr/bin/env python3
"""Nodes on hosts with several addresses, mapped ports, and addresses that change.

    cargo build
    sudo tools/network/test_addresses.py

It needs `ip`, `nft` and `curl`, and uses only network namespaces of its own.
"""

import unittest
from contextlib import ExitStack

from hosts import PATIENCE, Host, container, network, until

JOIN = "--join=10.9.0.1:7101"


class Addresses(unittest.TestCase):
    def setUp(self) -> None:
        self.hosts = network(self.enterContext(ExitStack()), 3)

    def start_others(self, flags: str = "") -> None:
        """Starts the nodes of the first two hosts."""
        for number, host in enumerate(self.hosts[:2], 1):
            host.start(f"--bind=10.9.0.{number}:7101 {JOIN} {flags}")

    def assert_cluster(self, nodes: list[Host], addresses: list[str]) -> None:
        """The nodes list exactly these members, and all of them confirm a message of each."""
        until(lambda: all(it.members() == addresses for it in nodes), f"all list {addresses}")
        for node in nodes:
            sent = node.call("send", "--all", "--within=30s", "x" * 5000)
            self.assertIn("3 of 3 members have it", sent.stdout, sent.stderr)

    def assert_third_is_at(self, address: str, node: Host | None = None) -> None:
        nodes = [*self.hosts[:2], node or self.hosts[2]]
        self.assert_cluster(nodes, ["10.9.0.1:7101", "10.9.0.2:7101", address])

    def move(self, host: Host, old: int, new: int) -> None:
        host.shell(f"""
            ip address del 10.9.0.{old}/24 dev eth0
            ip address add 10.9.0.{new}/24 dev eth0""")

    def add_second_network(self) -> None:
        self.hosts[2].shell("""
            ip link add eth1 type veth peer name eth2; ip link set eth1 up; ip link set eth2 up
            ip address add 192.168.7.3/24 dev eth1""")

    def test_a_second_address_is_advertised(self) -> None:
        self.hosts[2].shell("ip address add 10.9.0.33/24 dev eth0")
        self.start_others()
        self.hosts[2].start(f"--bind=0.0.0.0:7101 --advertise=10.9.0.33 {JOIN}")
        self.assert_third_is_at("10.9.0.33:7101")

    def test_containers_with_mapped_ports_are_members(self) -> None:
        key = self.hosts[0].folder / "key"
        self.hosts[0].call("keygen", str(key))
        nodes = [container(self.hosts[0], 17101), self.hosts[1], container(self.hosts[2], 27101)]
        addresses = ["10.9.0.1:17101", "10.9.0.2:7101", "10.9.0.3:27101"]
        for flags in ["", f"--key-file={key}"]:
            flags += f" --bind=0.0.0.0:7101 --join={addresses[0]}"
            pairs = zip(nodes, addresses, strict=True)
            started = [node.start(f"{flags} --advertise={address}") for node, address in pairs]
            self.assert_cluster(nodes, addresses)
            for process in started:
                process.terminate()
                process.wait(PATIENCE)

    def test_a_port_that_is_not_mapped_is_named(self) -> None:
        self.start_others()
        node = container(self.hosts[2], 27101)
        node.start(f"--bind=0.0.0.0:7101 --advertise=10.9.0.3:9999 {JOIN}")
        until(lambda: "sees this one at 10.9.0.3:" in node.log(), "the log has the cause")
        self.assertEqual(node.status()["obstacle"], "unlisted")

    def test_a_container_that_restarts_without_its_address_is_not_counted(self) -> None:
        inner, flags = container(self.hosts[1], 17102), f"--bind=0.0.0.0:7101 {JOIN}"
        self.hosts[0].start(flags)
        process = inner.start(f"{flags} --advertise=10.9.0.2:17102")
        until(lambda: len(self.hosts[0].members()) == 2, "it has joined")
        # Its flow leads through the mapping, so the replies come from the mapped port.
        self.hosts[2].start(flags)
        nodes, others = [self.hosts[0], self.hosts[2]], ["10.9.0.1:7101", "10.9.0.3:7101"]
        self.assert_cluster([*nodes, inner], sorted([*others, "10.9.0.2:17102"]))
        process.terminate()
        process.wait(PATIENCE)
        inner.start(flags)
        until(lambda: "do not reach it" in inner.call("status").stdout, "it names the cause")
        inner.call("send", "--within=5s", "one way")
        self.assertEqual([it.members() for it in nodes], [others, others])

    def test_a_container_that_restarts_with_another_members_address_is_not_listed(self) -> None:
        self.start_others()
        inner, flags = container(self.hosts[2], 17101), f"--bind=0.0.0.0:7101 {JOIN}"
        process = inner.start(f"{flags} --advertise=10.9.0.3:17101")
        self.assert_third_is_at("10.9.0.3:17101", inner)
        process.kill()
        process.wait(PATIENCE)
        inner.start(f"{flags} --advertise=10.9.0.2:7101")
        until(lambda: "do not reach it" in inner.call("status").stdout, "it names the cause")
        self.assertNotIn("restarted: 10.9.0.2", self.hosts[0].log())

    def test_a_container_that_advertises_its_only_seed_is_no_cluster_of_one(self) -> None:
        self.start_others()
        until(lambda: len(self.hosts[0].members()) == 2, "the seed runs")
        inner = container(self.hosts[2], 17101)
        inner.start(f"--bind=0.0.0.0:7101 --advertise=10.9.0.1:7101 {JOIN}")
        until(lambda: "sees this one at 10.9.0.3:" in inner.log(), "the log has the cause")
        self.assertEqual(inner.status()["obstacle"], "unlisted")
        for command in (["send", "x"], ["kv", "put", "a", "1"]):
            self.assertNotEqual(inner.call(*command, "--all", "--within=15s").returncode, 0)

    def test_the_address_that_leads_to_the_seeds_is_chosen(self) -> None:
        self.add_second_network()
        self.start_others()
        self.hosts[2].start(f"--bind=[::]:7101 {JOIN}")
        self.assert_third_is_at("10.9.0.3:7101")

    def test_a_name_with_only_an_ipv6_address_leads_to_ipv6(self) -> None:
        for number, host in enumerate(self.hosts, 1):
            host.shell(f"ip address add fd00::{number}/64 dev eth0 nodad")
        host = self.hosts[2]
        names = host.folder / "hosts"
        names.write_text("fd00::1 seed\n")
        script = f'mount --bind {names} /etc/hosts && exec "$@"'
        host.inside = [*host.inside, "unshare", "--mount", "sh", "-c", script, "sh"]
        self.hosts[0].start("--bind=[fd00::1]:7101")
        host.start("--bind=[::]:7101 --join=seed:7101")
        both = ["[fd00::1]:7101", "[fd00::3]:7101"]
        until(lambda: self.hosts[0].members() == both, "it has joined")

    def test_an_ambiguous_choice_lists_the_candidates(self) -> None:
        self.add_second_network()
        host = self.hosts[2]
        for flags in [[], ["--check-config"], ["--check-config", "--join=nowhere.invalid:1"]]:
            refused = host.call("run", "--bind=0.0.0.0:7101", *flags)
            self.assertEqual(refused.returncode, 2)
            self.assertIn("10.9.0.3 (eth0), 192.168.7.3 (eth1)", refused.stderr)
        for choice, address in [("eth1", "192.168.7.3:7101"), ("10.0.0.0/8", "10.9.0.3:7101")]:
            process = host.start(f"--bind=0.0.0.0:7101 --advertise={choice}")
            until(host.members, "it runs")
            self.assertEqual(host.members(), [address])
            process.terminate()
            process.wait(PATIENCE)

    def test_a_node_rejoins_with_the_new_address_of_its_host(self) -> None:
        self.start_others()
        host = self.hosts[2]
        process = host.start(f"--bind=0.0.0.0:7101 --name=c --http=127.0.0.1:8080 {JOIN}")
        self.assert_third_is_at("10.9.0.3:7101")
        self.hosts[0].call("send", "--all", "theirs")
        host.call("send", "--all", "its own")
        self.hosts[0].call("kv", "put", "a", "kept")
        host.call("tag", "set", "role=web")
        for old, new in [(3, 33), (33, 34)]:
            self.move(host, old, new)
            self.assert_third_is_at(f"10.9.0.{new}:7101")
        until(lambda: host.probe("/ready") == "200", "it is ready")
        self.assertEqual(host.call("kv", "get", "a").stdout.strip(), "kept")
        self.assertIn("role=web", self.hosts[0].call("members").stdout)
        assert process.stdin
        process.stdin.write(b"still read\n")
        process.stdin.flush()
        until(lambda: "still read" in self.hosts[0].output(), "its input is sent")
        self.assertEqual([host.output().count(it) for it in ["theirs", "its own"]], [1, 0])
        self.assertNotIn("same name", host.log())

    def boot_before_dhcp(self, flags: str) -> None:
        """The third node starts while its host has only an address that leads to no seed."""
        self.add_second_network()
        self.start_others(flags)
        host = self.hosts[2]
        host.shell("ip -4 address flush dev eth0")
        host.start(f"--bind=0.0.0.0:7101 {JOIN} {flags}")
        until(lambda: host.members() == ["192.168.7.3:7101"], "it has the wrong address")
        host.shell("ip address add 10.9.0.3/24 dev eth0")
        self.assert_third_is_at("10.9.0.3:7101")
        self.assertEqual(host.log().count("address has changed"), 1)

    def test_a_node_moves_when_a_route_to_its_seeds_appears(self) -> None:
        self.boot_before_dhcp("")

    def test_a_node_moves_when_a_route_to_its_seeds_appears_over_tcp(self) -> None:
        self.boot_before_dhcp("--transport=tcp")

    def test_a_node_waits_for_other_names_than_that_of_its_host(self) -> None:
        self.add_second_network()
        self.start_others()
        host = self.hosts[2]
        names = host.folder / "hosts"
        names.write_text("127.0.1.1 own\n")
        script = f'mount --bind {names} /etc/hosts && exec "$@"'
        host.inside = [*host.inside, "unshare", "--mount", "sh", "-c", script, "sh"]
        host.start("--bind=0.0.0.0:7101 --join=own:7101 --join=seed:7101")
        until(lambda: "cannot join through seed" in host.log(), "the first lookup has failed")
        names.write_text("127.0.1.1 own\n10.9.0.1 seed\n")
        self.assert_third_is_at("10.9.0.3:7101")

    def test_a_node_rejoins_although_its_file_has_become_invalid(self) -> None:
        self.start_others()
        host, file = self.hosts[2], self.hosts[2].folder / "node.toml"
        file.write_text('name = "c"')
        host.start(f"--bind=0.0.0.0:7101 --config={file} {JOIN}")
        self.assert_third_is_at("10.9.0.3:7101")
        file.write_text("name = ")
        self.move(host, 3, 33)
        self.assert_third_is_at("10.9.0.33:7101")
        self.assertIn("the settings are unchanged", host.log())

    def test_the_only_seed_rejoins_through_its_members(self) -> None:
        for host in self.hosts:
            host.start(f"--bind=0.0.0.0:7101 {JOIN}")
        self.assert_third_is_at("10.9.0.3:7101")
        self.move(self.hosts[0], 1, 11)
        self.assert_cluster(self.hosts, ["10.9.0.11:7101", "10.9.0.2:7101", "10.9.0.3:7101"])

    def test_a_fixed_address_that_is_gone_is_named_until_it_is_back(self) -> None:
        self.start_others()
        host = self.hosts[2]
        host.start(f"--bind=10.9.0.3:7101 --http=127.0.0.1:8080 {JOIN}")
        self.assert_third_is_at("10.9.0.3:7101")
        self.move(host, 3, 33)
        until(lambda: "10.9.0.3:7101 failed" in self.hosts[0].members(), "it counts as failed")
        until(lambda: host.probe("/live") == "503", "it is not live")
        cause = "no longer has the node's address 10.9.0.3"
        self.assertIn(cause, host.log())
        self.assertIn(cause, host.call("status").stdout)
        self.move(host, 33, 3)
        self.assert_third_is_at("10.9.0.3:7101")
        until(lambda: host.probe("/live") == "200", "it is live again")
        self.assertNotIn("cannot join through", host.log())

    def test_a_name_that_does_not_resolve_is_skipped_beside_a_working_seed(self) -> None:
        self.start_others()
        until(lambda: len(self.hosts[0].members()) == 2, "they have joined")
        via = ["--via=nowhere.invalid:7101", "--via=10.9.0.1:7101"]
        sent = self.hosts[2].call("send", *via, "hello")
        self.assertIn("2 of 2 members have it", sent.stdout, sent.stderr)
        searched = self.hosts[2].call("search", *via, "--json", "nothing")
        self.assertIn('"neighbors"', searched.stdout, searched.stderr)


if __name__ == "__main__":
    unittest.main()
