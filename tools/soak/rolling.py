"""Changes the setup of one node after another, while messages flow."""

import signal
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from agents import Run
from control import call
from recording import Recording
from traffic import Message, Traffic

NODES = 10

DWELL = 0.5
"""The seconds from the change of one node to that of the next."""


@dataclass(frozen=True)
class Setup:
    """How a node runs."""

    is_released: bool = False
    encryption: str | None = None
    """`allow`, `prefer` or `require`; None without a key."""
    is_in_file: bool = False
    """Whether the configuration file has the mode of encryption, so that a reload changes it."""
    stores_map: bool = False
    """Whether the node has a data directory, and writes a key before it restarts."""

    def __str__(self) -> str:
        return f"{'released' if self.is_released else 'current'}, {self.encryption or 'no key'}"

    def encrypts(self) -> bool:
        """Whether the node sends encrypted datagrams."""
        return self.encryption in ("prefer", "require")


def version(command: Path) -> str:
    """The version of a command, such as 0.1.0."""
    return subprocess.check_output([command, "--version"], text=True).split()[1]


class Rolling(Traffic):
    """The folder must have the file `key`."""

    def __init__(self, current: Path, released: Path, folder: Path, setup: Setup) -> None:
        self.current, self.released = current, released
        self.setups = [setup] * NODES
        self.keys = 0
        """The number of keys that were written."""
        super().__init__(folder, NODES)

    def command_line(self, number: int) -> list[str]:
        """The command and the flags of the node's setup."""
        setup = self.setups[number]
        line = [str(self.released if setup.is_released else self.current), "--log-format=text"]
        if setup.encryption:
            line.append(f"--key-file={self.folder / 'key'}")
        if setup.stores_map:
            line.append(f"--data-dir={self.folder / str(number)}")
        if setup.is_in_file:
            line.append(f"--config={self._configure(number)}")
        elif setup.encryption in ("allow", "prefer"):
            line.append(f"--encryption={setup.encryption}")
        return line

    def _configure(self, number: int) -> Path:
        path = self.folder / f"{number}.toml"
        path.write_text(f'encryption = "{self.setups[number].encryption}"\n')
        return path

    def roll(self, setup: Setup) -> list[Message]:
        """One pass over all nodes. Returns its messages. Ends at the first problem."""
        first = len(self.messages)
        for number in range(NODES):
            before, self.setups[number] = self.setups[number], setup
            change = self._reload if before.is_in_file and setup.is_in_file else self._restart
            change(self.runs[number])
            if self.problems:
                return []
            self._check_setup(self.runs[number])
            self.watch(DWELL)
            if number == NODES // 2:
                self._confirm_in_both_directions()
        self.check_cluster()
        messages = list(self.messages.values())[first:]
        self.await_responses(messages)
        self.await_delivery(self.runs)
        self.wait(lambda: self.false_confirmations(messages))
        return messages

    def _restart(self, run: Run) -> None:
        """The process must get all that is due before it leaves, and deliver its last message."""
        if self.setups[run.node].stores_map:
            self._store_key(run)
        self.await_delivery([run])
        self.await_responses([self.send(run, None)])
        self.stop(run.node, signal.SIGTERM)
        self.wait(lambda: [f"{run.peer} has not exited"] if run.process.poll() is None else [])
        if run.process.returncode != 0:
            self.problems.append(f"{run.peer} has exited with {run.process.returncode}")
            return
        self.go_on(run.node)
        self.wait(lambda: [] if len(self.ready()) == NODES else [f"node {run.node} is not ready"])

    def _store_key(self, run: Run) -> None:
        """All nodes must store a new key, and still have the earlier ones."""
        self.wait(self.wrong_lists)
        self.keys += 1
        responses: list[Any] = []
        wanted = {"share": 1, "within_ms": 30_000, "stored": True}
        put = {"key": str(self.keys), "text": run.peer, "wanted": wanted}
        call(self, run, {"put": put}, responses.append)
        self.wait(lambda: [] if responses else [f"{put} has no response"])
        if not any(it and it["written"]["have"] == NODES for it in responses):
            self.problems.append(f"{put} was not stored by all: {responses}")
        self._check_keys()

    def _check_keys(self) -> None:
        for run in self.runs:
            if (keys := self.ask(run)["map"]["keys"]) != self.keys:
                self.problems.append(f"{run.peer} has {keys} of {self.keys} keys")

    def _reload(self, run: Run) -> None:
        log = self.folder / f"{run.node}.log"
        before = log.stat().st_size
        self._configure(run.node)
        run.process.send_signal(signal.SIGHUP)
        self.wait(
            lambda: []
            if b"reloaded: encryption" in log.read_bytes()[before:]
            else [f"{run.peer} has not logged its reload"]
        )

    def _check_setup(self, run: Run) -> None:
        """The node must run the command of its setup, in its mode of encryption."""
        setup, status = self.setups[run.node], self.ask(run)
        is_released = status["version"] != version(self.current)
        found = (is_released, status["encrypted"], status["accepts_plaintext"])
        if found != (setup.is_released, setup.encrypts(), setup.encryption in ("allow", "prefer")):
            self.problems.append(
                f"{run.peer} is not `{setup}`: released, encrypted, accepts_plaintext = {found}"
            )

    def _confirm_in_both_directions(self) -> None:
        """A node of each setup must count all members, but not a paused one of the other setup."""
        self.wait(self.wrong_lists)
        for sender, other in ((self.runs[0], self.runs[-1]), (self.runs[-1], self.runs[0])):
            self._confirm(sender)
            self.stop(other.node, signal.SIGSTOP)
            message = self.send(sender, 500)
            message.paused.add(other)
            self.await_responses([message])
            self.go_on(other.node)

    def _confirm(self, sender: Run) -> Message:
        message = self.send(sender, 30_000)
        self.await_responses([message])
        reach = message.confirmation()
        if not reach or (reach["outcome"], reach["have"]) != ("met", NODES):
            self.problems.append(f"{message} was not confirmed by all: {reach}")
        return message

    def check_cluster(self) -> None:
        """All nodes have one setup. Lists must be right, and datagrams encrypted as it says."""
        self.wait(self.wrong_lists)
        if self.problems:
            return
        if self.setups[0].stores_map:
            self._check_keys()
        recording = Recording(self.folder / "datagrams.pcap")
        message = self._confirm(self.runs[0])
        recording.end()
        is_readable = message.text[:20].encode() in recording.path.read_bytes()
        if is_readable == self.setups[0].encrypts():
            how = "readable" if is_readable else "unreadable"
            self.problems.append(f"{message} is {how} on the wire with `{self.setups[0]}`")
