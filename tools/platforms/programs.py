"""Runs the programs of a test, and waits for their output."""

import os
import re
import subprocess
import time
import unittest
from pathlib import Path
from tempfile import TemporaryDirectory

ROOT = Path(__file__).resolve().parents[2]
COMMAND = os.environ.get("RUMORMILL_COMMAND", ROOT / "target/debug/rumormill")

PATIENCE = 90
"""The seconds after which a condition that does not hold fails its test."""


class TestWithFolder(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(TemporaryDirectory()))


class Program:
    """A process that ends with its test."""

    def __init__(self, test: TestWithFolder, *line: str | Path) -> None:
        self.log = Path(test.enterContext(TemporaryDirectory())) / "log"
        environment = os.environ | {"RUMORMILL_SOCKETS": str(test.folder / "sockets")}
        with self.log.open("w") as log:
            self.process = subprocess.Popen(
                line, stdin=subprocess.PIPE, stdout=log, stderr=log, env=environment, text=True
            )
        test.enterContext(self.process)
        test.addCleanup(self.process.terminate)

    def says(self, pattern: str) -> str:
        """Waits for output that matches, and returns it."""
        deadline = time.monotonic() + PATIENCE
        while True:
            is_over = self.process.poll() is not None or time.monotonic() > deadline
            if found := re.search(pattern, self.log.read_text()):
                return found[0]
            assert not is_over, f"{pattern!r} is not in:\n{self.log.read_text()}"
            time.sleep(0.1)

    def succeeds(self, given: str = "") -> str:
        """Waits for its end, and returns its output."""
        self.process.communicate(given, PATIENCE)
        assert self.process.returncode == 0, self.log.read_text()
        return self.log.read_text()
