#!/usr/bin/env python3
"""The examples for WebAssembly and for a Cortex-M4, each beside two encrypted agents.

`.ci/full platforms` builds them, and runs this.
"""

import signal
import unittest
from pathlib import Path

from programs import COMMAND, ROOT, Program, TestWithFolder

EXAMPLES = ROOT / "examples/platforms"
MODULE = EXAMPLES / "target/wasm32-unknown-unknown/release/wasm_member.wasm"
FIRMWARE = EXAMPLES / "target/thumbv7em-none-eabihf/release/cortex-m-member"


class Platforms(TestWithFolder):
    def setUp(self) -> None:
        super().setUp()
        self.key = self.folder / "group.key"
        Program(self, COMMAND, "keygen", self.key).succeeds()
        run = (COMMAND, "run", "--bind=127.0.0.1:0", "--key-file", self.key)
        first = Program(self, *run)
        self.seed = first.says(r"127\.0\.0\.1:[1-9]\d*(?=\D)")
        self.agents = [first, Program(self, *run, "--join", self.seed)]
        first.says("joined: ")

    def call(self, arguments: str, given: str = "") -> str:
        return Program(self, COMMAND, *arguments.split(), "--node", self.seed).succeeds(given)

    def assert_greets(self, member: Program, greeting: str) -> None:
        member.says("3 of 3 members have it")
        for agent in self.agents:
            agent.says(greeting)

    def test_webassembly_confirms_a_broadcast_reads_the_map_and_subscribes(self) -> None:
        self.call("kv put colour red")
        member = Program(self, "node", EXAMPLES / "wasm/member.mjs", MODULE, self.seed, self.key)
        self.assert_greets(member, "hello from WebAssembly")
        member.says("colour = red")
        self.assertIn("3 of 3", self.call("kv put --all --within=1m colour blue"))
        member.says("colour = blue")
        self.call("publish news rain")
        member.says("news: rain")
        member.process.send_signal(signal.SIGINT)
        member.succeeds()
        self.agents[0].says("left: ")
        print("WebAssembly,", member.says(r"heap: \d+ bytes"))

    def boot(self, messages: str = "") -> tuple[Program, str]:
        """Runs the device until it has got these lines and has left. Also returns its address."""
        emulate = Path(__file__).with_name("emulate.py")
        device = Program(self, emulate, FIRMWARE, self.seed, self.folder)
        self.assert_greets(device, "hello from a Cortex-M4")
        address = (self.folder / "address").read_text()
        self.call("send", f"{messages}stop {address}\n")
        self.assertNotIn("has left with writes", device.succeeds())
        self.agents[0].says(f"left: {address}")
        return device, address

    def test_a_cortex_m4_receives_more_than_its_heap_holds(self) -> None:
        device, _ = self.boot(f"{'x' * 1000}\n" * 500 + f"{'x' * 200_000}\n")
        device.says("received 501 messages, missed 1\n")
        print("Cortex-M4,", device.says("heap: .*"))

    def test_a_write_after_a_restart_wins_unless_the_epoch_repeats(self) -> None:
        for _ in range(2):
            address = self.boot()[1]
            self.assertEqual(self.call("kv get sensor/address"), address)
        (self.folder / "epoch").unlink()
        self.boot()
        self.assertEqual(self.call("kv get sensor/address"), address)


if __name__ == "__main__":
    unittest.main()
