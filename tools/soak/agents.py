"""The processes of `rumormill run` nodes on this host."""

import json
import os
import resource
import selectors
import signal
import socket
import subprocess
import sys
import time
from abc import ABC, abstractmethod
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import count
from math import inf
from pathlib import Path
from typing import Any

CHOICES = {"RUMORMILL_INSECURE": "true", "RUMORMILL_IN_MEMORY": "true"}
"""The upgrade step of the changelog, which 0.1.7 ignores."""

COMMAND = Path(__file__).parents[2] / "target/release/rumormill"
"""The release binary."""

STEP = 0.005
"""The polling interval for the output of the nodes, in seconds."""

FIRST_PORT = 7101

RECOVERY = 30
"""For how many seconds after a pause the member lists may be wrong about a node."""

PATIENCE = 120
"""For how many seconds the cluster may settle after the last fault, or block a sender."""


@dataclass(eq=False)
class Run:
    """One process of a node."""

    node: int
    address: str
    process: subprocess.Popen[bytes]
    started: float = field(default_factory=time.monotonic)
    peer: str = ""
    """Its identity in the cluster. It is known after the first event."""
    line: bytes = b""
    """The beginning of a line that is not complete."""
    next: dict[str, int] = field(default_factory=dict)
    """For each origin, the number of its next message."""
    sent: list[float] = field(default_factory=list)
    """When each of its messages was written."""
    stopped_by: signal.Signals | None = None
    """The signal that has paused or ended it."""
    stopped: float = inf
    """When it got that signal."""
    resumed: float = -inf
    """When its latest pause ended."""
    ready: float = inf
    """When it was first seen to be ready."""
    peak: int = 0
    """Its peak resident memory in kB, as of its latest stop."""

    def is_undisturbed(self, since: float) -> bool:
        """Whether it runs, and had recovered from all its pauses at that time."""
        return self.stopped_by is None and self.resumed + RECOVERY < since

    def memory(self, kind: str = "RssAnon") -> int:
        """The resident memory of its own, or another kind, in kB; 0 if it has ended."""
        status = Path(f"/proc/{self.process.pid}/status").read_text()
        return next((int(row.split()[1]) for row in status.splitlines() if kind in row), 0)

    def processor_time(self) -> float:
        """The processor time so far, in seconds."""
        fields = Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


class Agents(ABC):
    """The nodes have the ports from `FIRST_PORT` on. The first three are seeds."""

    def __init__(self, folder: Path, size: int) -> None:
        self.folder = folder
        self.selector = selectors.DefaultSelector()
        self.problems: list[str] = []
        self.former: list[Run] = []
        """Ended processes."""
        self.addresses = [address(number) for number in range(size)]
        """The address of each node. A node that is replaced gets a new one."""
        self.unused = map(address, count(size))
        self.runs = [self._start(number) for number in range(size)]
        """The latest process of each node."""

    @abstractmethod
    def command_line(self, number: int) -> list[str]:
        """The program of a node, followed by its own flags of `run`."""

    @abstractmethod
    def take(self, run: Run, event: dict[str, Any]) -> None:
        """Handles an event that a process has printed."""

    def _start(self, number: int) -> Run:
        seeds = [f"--join={address(seed)}" for seed in range(3) if seed != number]
        command, *options = self.command_line(number)
        flags = ["run", "--events", f"--bind={self.addresses[number]}", *seeds, *options]
        with (self.folder / f"{number}.log").open("ab") as log:
            process = subprocess.Popen(
                [command, *flags],
                bufsize=0,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                env={**os.environ, **CHOICES, "RUMORMILL_SOCKETS": str(self.folder)},
            )
        run = Run(number, self.addresses[number], process)
        assert process.stdout
        self.handle(process.stdout.fileno(), lambda: self._read(run))
        return run

    def handle(self, file: int, read: Callable[[], None]) -> None:
        """Calls `read` when the file has something to read."""
        self.selector.register(file, selectors.EVENT_READ, read)

    def watch(self, seconds: float) -> None:
        """Handles the output of the nodes for this time."""
        end = time.monotonic() + seconds
        while (left := end - time.monotonic()) > 0:
            time.sleep(min(left, STEP))
            for key, _ in self.selector.select(0):
                key.data()

    def wait(self, mistakes: Callable[[], list[str]], interval: float = 0.05) -> None:
        """Waits until there are no mistakes. Those that last are problems."""
        end = time.monotonic() + PATIENCE
        while (found := mistakes()) and time.monotonic() < end:
            self.watch(interval)
        self.problems += [f"after {PATIENCE} s: {mistake}" for mistake in found]

    def _read(self, run: Run) -> None:
        assert run.process.stdout
        text = os.read(run.process.stdout.fileno(), 1 << 20)
        if not text:
            self.selector.unregister(run.process.stdout)
            run.process.stdout.close()
            if run.stopped_by is None:
                run.stopped_by = signal.SIGCHLD
                self.problems.append(f"{run.peer} exited unexpectedly")
        *lines, run.line = (run.line + text).split(b"\n")
        for line in lines:
            event = json.loads(line)
            if event["event"] == "start":
                run.peer = event["peer"]
            self.take(run, event)

    def stop(self, number: int, by: signal.Signals) -> None:
        """Kills or pauses a node, or lets it leave."""
        run = self.runs[number]
        if run.stopped_by is None:
            run.stopped_by, run.stopped, run.peak = by, time.monotonic(), run.memory("VmHWM")
            run.process.send_signal(by)
            if by == signal.SIGSTOP:
                os.waitid(os.P_PID, run.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def go_on(self, number: int) -> None:
        """Ends a pause, or starts the node again."""
        run = self.runs[number]
        if run.stopped_by == signal.SIGSTOP:
            run.stopped_by, run.stopped, run.resumed = None, inf, time.monotonic()
            run.process.send_signal(signal.SIGCONT)
        else:
            run.process.wait()
            assert run.process.stdin
            run.process.stdin.close()
            self.former.append(run)
            self.runs[number] = self._start(number)

    def move(self, number: int) -> None:
        """Gives a node that has ended a new address, for its next start."""
        self.addresses[number] = next(self.unused)

    def live(self) -> list[Run]:
        """The processes that run."""
        return [run for run in self.runs if run.stopped_by is None]

    def ready(self) -> list[Run]:
        """The processes that run, and have become ready."""
        for run in self.live():
            # A process that has just started may not listen yet.
            with suppress(FileNotFoundError, ConnectionRefusedError):
                if run.ready == inf and run.peer and self.ask(run)["ready"]:
                    run.ready = time.monotonic()
        return [run for run in self.live() if run.ready < inf]

    def await_ready(self) -> None:
        """All nodes must become ready."""
        self.wait(lambda: [] if self.ready() == self.runs else ["not all nodes are ready"], 1)

    def connect(self, run: Run, request: dict[str, Any]) -> socket.socket:
        """Writes a request to the control socket of a node."""
        client = socket.socket(socket.AF_UNIX)
        client.settimeout(30)
        client.connect(str(self.folder / f"{run.address}.sock"))
        client.sendall(json.dumps(request).encode() + b"\n")
        return client

    def ask(self, run: Run) -> Any:
        """The status of a node."""
        with self.connect(run, {"status": {}}) as client, client.makefile() as answer:
            return json.loads(answer.readline())["status"]

    def map_size(self) -> int:
        """The size of the map in kB."""
        return int(self.ask(self.runs[0])["map"]["bytes"]) // 1024

    def processor_time(self) -> float:
        """The processor time of all nodes and of this program so far, in seconds."""
        ended = resource.getrusage(resource.RUSAGE_CHILDREN)
        running = sum(run.processor_time() for run in self.runs if run.process.returncode is None)
        return time.process_time() + ended.ru_utime + ended.ru_stime + running

    def end(self) -> None:
        """Ends all processes."""
        for run in self.runs:
            run.process.kill()
        for run in self.runs:
            run.process.wait()


def address(number: int) -> str:
    """The address of a node."""
    return f"127.0.0.1:{FIRST_PORT + number}"


def enter_own_network() -> None:
    """Restarts this program in its own network namespace, unless it runs in one."""
    if "RUMORMILL_SOAK" not in os.environ:
        network = ["unshare", "--user", "--net", "--map-root-user", sys.executable, *sys.argv]
        os.execvpe(network[0], network, {**os.environ, "RUMORMILL_SOAK": "1"})
    # Without segmentation offload, each datagram is a packet of its own in the recording.
    subprocess.run(["ip", "link", "set", "lo", "up", "gso_max_segs", "1"], check=True)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated by a signal"))
