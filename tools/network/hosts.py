"""Hosts in network namespaces, and the nodes that run on them."""

import json
import os
import re
import subprocess
import time
from collections.abc import Callable
from contextlib import ExitStack
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

COMMAND = os.environ.get("RUMORMILL_COMMAND", Path(__file__).parents[2] / "target/debug/rumormill")

PATIENCE = 90
"""The seconds after which a condition that does not hold fails its test."""

NUMBERS = count()
CHOICES = ("RUMORMILL_INSECURE=true", "RUMORMILL_IN_MEMORY=true")
"""The upgrade step of the changelog, which 0.1.7 ignores."""


def until(condition: Callable[[], object], what: str) -> None:
    """Waits until the condition holds."""
    deadline = time.monotonic() + PATIENCE
    while not condition():
        if time.monotonic() > deadline:
            raise AssertionError(f"timed out waiting until {what}")
        time.sleep(0.1)


def memory(process: subprocess.Popen[bytes]) -> int:
    """The resident bytes of a process, without those of files."""
    status = Path(f"/proc/{process.pid}/status").read_text()
    return 1024 * int(re.findall(r"RssAnon:\s*(\d+)", status)[0])


class Host:
    """A network namespace, with its own control sockets."""

    def __init__(self, cleanup: ExitStack) -> None:
        self.cleanup, self.name = cleanup, f"rumormill-{os.getpid()}-{next(NUMBERS)}"
        self.command = str(COMMAND)
        """The program of the host's node, and of its subcommands."""
        self.folder = Path(cleanup.enter_context(TemporaryDirectory()))
        subprocess.run(["ip", "netns", "add", self.name], check=True)
        cleanup.callback(subprocess.run, ["ip", "netns", "del", self.name], check=True)
        sockets = f"RUMORMILL_SOCKETS={self.folder}/sockets"
        self.inside = ["ip", "netns", "exec", self.name, "env", sockets, *CHOICES]
        (self.folder / "log").touch()
        self.shell("ip link set lo up")

    def shell(self, script: str) -> str:
        """Runs commands that must succeed, and returns their output."""
        return subprocess.check_output([*self.inside, "sh", "-ec", script], text=True)

    def call(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        """Runs a subcommand to its end."""
        line = [*self.inside, self.command, *arguments]
        return subprocess.run(line, input="", capture_output=True, text=True, timeout=PATIENCE)

    def start(self, flags: str, probe_ms: int = 300) -> subprocess.Popen[bytes]:
        """Starts the host's node."""
        interval = f"--probe-interval={probe_ms}ms"
        return self.spawn("out", self.command, "run", interval, *flags.split())

    def spawn(self, output: str, *command: str) -> subprocess.Popen[bytes]:
        """Starts a program that prints to this file of the folder, and ends with the test."""
        line = [*self.inside, *command]
        with (self.folder / output).open("ab") as out, (self.folder / "log").open("ab") as log:
            process = subprocess.Popen(line, stdin=subprocess.PIPE, stdout=out, stderr=log)
        self.cleanup.enter_context(process)
        self.cleanup.callback(process.kill)
        return process

    def output(self) -> str:
        return (self.folder / "out").read_text()

    def log(self) -> str:
        return (self.folder / "log").read_text()

    def status(self) -> Any:
        return json.loads(self.call("status", "--json").stdout or "{}")

    def members(self) -> list[str]:
        """The addresses of the members that have not left, with their states unless alive."""
        return sorted(
            member["peer"].split("#")[0] + f" {member['state']}".removesuffix(" alive")
            for member in self.status().get("members", [])
            if member["state"] != "left"
        )

    def probe(self, path: str) -> str:
        """The status code of a health probe."""
        flags = "--noproxy '*' --silent --output /dev/null --write-out '%{http_code}'"
        return self.shell(f"curl {flags} http://127.0.0.1:8080{path} || true")


def network(cleanup: ExitStack, size: int) -> list[Host]:
    """Hosts with the addresses 10.9.0.1, ... on `eth0`, behind one switch."""
    return behind(Host(cleanup), size)


def behind(switch: Host, size: int) -> list[Host]:
    """The hosts of a `network`, on the ports p1, ... of this switch."""
    hosts = [Host(switch.cleanup) for _ in range(size)]
    switch.shell("ip link add br0 type bridge; ip link set br0 up")
    for number, host in enumerate(hosts, 1):
        switch.shell(f"""
            ip link add p{number} type veth peer name eth0 netns {host.name}
            ip link set p{number} master br0 up""")
        host.shell(f"ip address add 10.9.0.{number}/24 dev eth0; ip link set eth0 up")
    return hosts


def container(host: Host, port: int) -> Host:
    """A container behind the host, as Docker sets it up: `port` leads to its port 7101."""
    inner = Host(host.cleanup)
    host.shell(f"""
        ip link add docker0 type veth peer name eth0 netns {inner.name}
        ip address add 172.17.0.1/16 dev docker0; ip link set docker0 up
        echo 1 > /proc/sys/net/ipv4/ip_forward
        nft 'add table ip nat
            add chain ip nat in {{ type nat hook prerouting priority -100; }}
            add chain ip nat out {{ type nat hook postrouting priority 100; }}
            add rule ip nat in iifname eth0 udp dport {port} dnat to 172.17.0.2:7101
            add rule ip nat out oifname eth0 masquerade'""")
    inner.shell("""
        ip address add 172.17.0.2/16 dev eth0; ip link set eth0 up
        ip route add default via 172.17.0.1""")
    return inner
