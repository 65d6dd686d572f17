#!/usr/bin/env python3
"""HTTP clients whose host vanishes, beside a client that merely stops reading.

    cargo build
    sudo tools/network/test_lost_clients.py

It needs `ip` and `curl`, and uses only network namespaces of its own.
"""

import shlex
import signal
import subprocess
import unittest
from contextlib import ExitStack

from hosts import Host, network, until

TOKEN = "0123456789abcdef"
CURL = ["curl", "--noproxy", "*", "--silent", "--no-buffer", "--oauth2-bearer", TOKEN]
IPV4, IPV6 = "http://10.9.0.1:8080", "http://[fd00::1]:8080"


def await_text(host: Host, output: str, text: str) -> None:
    until(lambda: text in (host.folder / output).read_text(), f"{output} has {text}")


def open_stream(host: Host, output: str, url: str) -> subprocess.Popen[bytes]:
    client = host.spawn(output, *CURL, url)
    await_text(host, output, "data:")
    return client


def publish(host: Host, topic: str, body: str) -> str:
    """The status code of a confirmed publication."""
    flags = f"--output /dev/null --write-out '%{{http_code}}' --data {body}"
    return host.shell(f"{shlex.join(CURL)} {flags} '{IPV4}/publish/{topic}?all&within_ms=3000'")


class LostClients(unittest.TestCase):
    def test_only_the_clients_of_a_vanished_host_stop_counting(self) -> None:
        server, lost, healthy = network(self.enterContext(ExitStack()), 3)
        for number, host in enumerate([server, lost], 1):
            host.shell(f"ip address add fd00::{number}/64 dev eth0 nodad")
        token = server.folder / "token"
        token.touch(0o600)
        token.write_text(TOKEN)
        server.start(f"--expected-size=1 --http=[::]:8080 --http-token-file={token}")
        until(lambda: server.probe("/ready") == "200", "the node is ready")

        open_stream(healthy, "logs", f"{IPV4}/subscribe/logs").send_signal(signal.SIGSTOP)
        for _ in range(8):
            publish(server, "logs", "x" * 100_000)
        until(lambda: "persist" in server.shell("ss --tcp --options"), "the window is zero")
        open_stream(lost, "queries", f"{IPV6}/respond/price")
        open_stream(lost, "orders", f"{IPV4}/subscribe/orders")
        self.assertEqual(publish(server, "orders", "before"), "200")

        lost.shell("ip address del 10.9.0.2/24 dev eth0; ip address del fd00::2/64 dev eth0")
        until(lambda: server.log().count("acknowledged nothing") >= 2, "both streams are silent")
        self.assertEqual(publish(server, "orders", "meanwhile"), "504")
        open_stream(healthy, "queries", f"{IPV4}/respond/price")

        lost.shell("ip address add 10.9.0.2/24 dev eth0; ip address add fd00::2/64 dev eth0 nodad")
        await_text(lost, "orders", "meanwhile")
        await_text(lost, "queries", '"replaced":true')
        until(lambda: publish(server, "orders", "after") == "200", "the subscriber confirms again")
        self.assertEqual(publish(server, "logs", "unread"), "200")
        self.assertNotIn("10.9.0.3", server.log())


if __name__ == "__main__":
    unittest.main()
