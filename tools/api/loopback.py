"""Agents and their clients on the loopback."""

import os
import re
import subprocess
import unittest
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import requests

from hosts import COMMAND, PATIENCE, until

TOKEN = "0123456789abcdef"


class Program:
    """A process that ends with its test."""

    def __init__(self, test: unittest.TestCase, *line: str | Path) -> None:
        folder = Path(test.enterContext(TemporaryDirectory()))
        variables = {"RUMORMILL_SOCKETS": f"{folder}/sockets", "RUMORMILL_HTTP_TOKEN": TOKEN}
        self.log = folder / "log"
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(
                line, env=os.environ | variables, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )
        test.enterContext(self.process)
        test.addCleanup(self.process.kill)

    def says(self, pattern: str) -> str:
        """Waits for output that matches."""
        until(lambda: re.search(pattern, self.log.read_text()), f"the output has {pattern}")
        return str(re.findall(pattern, self.log.read_text())[0])


class Agent(Program):
    def __init__(self, test: unittest.TestCase, *flags: str, http: str = "127.0.0.1:0") -> None:
        super().__init__(test, COMMAND, "run", "--bind=127.0.0.1:0", f"--http={http}", *flags)
        self.url = self.says(r"(http://\S+)\n")
        until(lambda: self.ask("GET", "/ready").ok, "the agent is ready")
        self.address = self.ask("GET", "/status").json()["peer"].split("#")[0]

    def ask(self, method: str, path: str, **options: Any) -> requests.Response:
        token = {"Authorization": f"Bearer {TOKEN}"}
        return requests.request(method, self.url + path, headers=token, timeout=PATIENCE, **options)


def cluster(test: unittest.TestCase, size: int) -> list[Agent]:
    """Agents that know each other."""
    first = Agent(test, "--expected-size=1")
    agents = [first, *(Agent(test, f"--join={first.address}") for _ in range(size - 1))]
    until(lambda: all(len(it.ask("GET", "/members").json()) == size for it in agents), "all join")
    return agents
