"""Real nodes and a browser, for the tests. RUMORMILL names another program than cargo's."""

import json
import os
import re
import subprocess
import tempfile
import unittest
from pathlib import Path
from typing import IO, Any

from playwright.sync_api import Page, expect

from browser import chromium

PROGRAM = os.environ.get("RUMORMILL", str(Path(__file__).parents[2] / "target/debug/rumormill"))

# Far longer than anything should take, in milliseconds.
PATIENCE = 60_000

TOKEN = "0123456789abcdef"

PHONE = 375


class Node:
    """A running node. Its other lines are read when it ends."""

    def __init__(self, *arguments: str, bind: str) -> None:
        periods = ("--gossip-interval", "50ms", "--probe-interval", "200ms")
        command = (PROGRAM, "run", "--bind", bind, *periods, *arguments)
        pipe, nowhere = subprocess.PIPE, subprocess.DEVNULL
        self.process = subprocess.Popen(
            command, stdin=pipe, stdout=nowhere, stderr=pipe, text=True
        )
        lines = self.process.stderr
        assert lines
        self.site = find(lines, r"serving (http://\S+)") if "--http" in command else ""
        self.address = find(lines, r"listening on ([^;]+)")

    def kill(self) -> None:
        if self.process.returncode is None:
            self.process.kill()
            self.process.communicate()

    def test_links(self) -> Any:
        """Runs `rumormill reachability` on this node, and returns its result."""
        command = (PROGRAM, "reachability", "--json", f"--node={self.address}")
        return json.loads(subprocess.run(command, check=False, capture_output=True).stdout)


def find(lines: IO[str], pattern: str) -> str:
    for line in lines:
        if found := re.search(pattern, line):
            return found[1]
    raise AssertionError(f"no line with {pattern!r}")


def put(key: str, value: bytes, *flags: str) -> None:
    command = (PROGRAM, "kv", "put", key, *flags)
    subprocess.run(command, input=value, check=True, capture_output=True)


def set_hidden(page: Page, is_hidden: bool) -> None:
    """Imitates a switch of tabs, since Playwright keeps all pages visible."""
    script = """value => {
        Object.defineProperty(document, "hidden", { value, configurable: true });
        document.dispatchEvent(new Event("visibilitychange"));
    }"""
    page.evaluate(script, is_hidden)


class PageCase(unittest.TestCase):
    """A test with one node, and an empty tab."""

    def setUp(self) -> None:
        sockets = self.enterContext(tempfile.TemporaryDirectory())
        os.environ["RUMORMILL_SOCKETS"] = sockets
        self.first = self.start("--http", "127.0.0.1:0")
        self.page: Page = self.enterContext(chromium()).new_context().new_page()
        self.page.set_default_timeout(PATIENCE)
        self.errors: list[str] = []
        self.page.on("pageerror", lambda error: self.errors.append(str(error)))
        self.page.on("console", lambda line: self.errors.append(line.text))

    def start(self, *arguments: str, bind: str = "127.0.0.1:0") -> Node:
        node = Node(*arguments, bind=bind)
        self.addCleanup(node.kill)
        return node

    def start_with_token(self) -> tuple[Node, Path]:
        """Adds a member that has a token. Returns it, and the file of its token."""
        file = Path(self.enterContext(tempfile.TemporaryDirectory())) / "token"
        file.touch(0o600)
        file.write_text(TOKEN)
        flags = ("--http", "127.0.0.1:0", "--http-token-file", str(file))
        return self.start("--join", self.first.address, *flags), file

    def shows(self, place: str, text: str | re.Pattern[str]) -> None:
        expect(self.page.locator(place)).to_contain_text(text, timeout=PATIENCE)
