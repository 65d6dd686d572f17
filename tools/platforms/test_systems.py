#!/usr/bin/env python3
"""The demo's build for another system, alone and in a cluster with an agent of this host.

    test_systems.py [EMULATOR] PROGRAM

`.ci/full windows i686` builds the programs, and runs this. The agents are operated by HTTP, since
Windows has no control socket.
"""

import json
import os
import secrets
import sys
import time
import unittest
from contextlib import chdir, closing
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

from programs import COMMAND, PATIENCE, Program, TestWithFolder

EMULATOR = sys.argv[1:-1]
FOREIGN = [*EMULATOR, str(Path(sys.argv[-1]).resolve())]
NATIVE = [str(COMMAND)]
TOKEN = secrets.token_hex()
CONFIRMED = "all&within_ms=60000"
STORING = "--data-dir=data --expected-size=1"


class Agent(Program):
    def __init__(self, test: TestWithFolder, program: list[str], flags: str) -> None:
        common = "run --bind=127.0.0.1:0 --http=127.0.0.1:0 --key-file=group.key"
        super().__init__(test, *program, *common.split(), *flags.split())
        self.site = self.says(r"(?<=serving http://)[\d.:]+(?=\s)")
        self.address = self.document("/status")["peer"].split("#")[0]

    def request(self, method: str, path: str, body: str = "") -> str:
        """Returns the response. Repeats the request while the agent says to try again later."""
        deadline = time.monotonic() + PATIENCE
        while True:
            with closing(HTTPConnection(self.site, timeout=PATIENCE)) as connection:
                connection.request(method, path, body, {"Authorization": f"Bearer {TOKEN}"})
                response = connection.getresponse()
                text = response.read().decode()
            if response.status == 200:
                return text
            assert response.status == 503 and time.monotonic() < deadline, f"{path}: {text}"
            time.sleep(0.1)

    def document(self, path: str) -> Any:
        return json.loads(self.request("GET", path))

    def owner(self, key: int) -> tuple[int, str]:
        """The shard of a key, and the name of the shard's owner."""
        answer = self.document(f"/owners/{key}?refuse_stale")
        return answer["shard"], answer["owners"][0]["name"]

    def crash(self) -> None:
        self.process.kill()
        self.process.wait()


class Systems(TestWithFolder):
    def setUp(self) -> None:
        super().setUp()
        self.enterContext(chdir(self.folder))
        Program(self, COMMAND, "keygen", "group.key").succeeds()

    def test_the_demo_passes(self) -> None:
        # Wine passes the calls on sockets through one server process, which 32 nodes can overload.
        flags = ["--nodes=8"] if EMULATOR else []
        Program(self, *FOREIGN, "demo", *flags).succeeds()

    def test_the_checker_finishes_within_its_default_limits(self) -> None:
        output = Program(self, *FOREIGN, "check", "push-3").succeeds()
        self.assertIn("1 of 1 suites hold", output)

    def test_agents_agree_over_udp(self) -> None:
        self.assert_agreement("udp")

    def test_agents_agree_over_tcp(self) -> None:
        self.assert_agreement("tcp")

    def assert_agreement(self, transport: str) -> None:
        common = f"--transport={transport} --tag=placement.cache=1"
        native = Agent(self, NATIVE, f"{common} --name=native --expected-size=1")
        native.request("POST", "/import", "".join(f"{key}=early\n" for key in range(1000)))
        foreign = Agent(self, FOREIGN, f"{common} --name=foreign --join={native.address}")
        native.says("joined: ")
        foreign.request("GET", "/ready")
        for sender, receiver in [(native, foreign), (foreign, native)]:
            sender.request("POST", f"/messages?{CONFIRMED}", f"hello from {sender.address}")
            receiver.says(f"hello from {sender.address}")
            sender.request("PUT", f"/kv/{sender.address}?{CONFIRMED}", "x" * 100_000)

        entries = foreign.request("GET", "/export").splitlines()
        self.assertEqual(len(entries), 1002)
        self.assertEqual(entries, native.request("GET", "/export").splitlines())
        owners = [foreign.owner(key) for key in range(100)]
        self.assertEqual(owners, [native.owner(key) for key in range(100)])
        self.assertEqual({name for _, name in owners}, {"native", "foreign"})

    def test_both_systems_read_the_data_directory_after_a_crash(self) -> None:
        for start, program in enumerate([FOREIGN, FOREIGN, NATIVE, FOREIGN]):
            agent = Agent(self, program, STORING)
            for earlier in range(start):
                self.assertEqual(agent.request("GET", f"/kv/{earlier}"), "kept")
            agent.request("PUT", f"/kv/{start}?stored&{CONFIRMED}", "kept")
            agent.crash()

    def test_a_replaced_file_is_written_again(self) -> None:
        agent = Agent(self, FOREIGN, STORING)
        Path("other").write_text("another file")
        Path("other").replace("data/map.redb")
        agent.request("PUT", f"/kv/key?stored&{CONFIRMED}", "kept")
        agent.says("written it anew")
        agent.crash()
        self.assertEqual(Agent(self, FOREIGN, STORING).request("GET", "/kv/key"), "kept")


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    os.environ["RUMORMILL_HTTP_TOKEN"] = TOKEN
    unittest.main(argv=sys.argv[:1])
