"""A cluster of `rumormill run` nodes on this host, and what each of them has received."""

import json
import os
import resource
import select
import selectors
import signal
import socket
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

COMMAND = Path(__file__).parents[2] / "target/release/rumormill"
"""The release binary."""

STEP = 0.005
"""The polling interval for the output of the nodes, in seconds."""

FIRST_PORT = 7101

LENGTH = 1000
"""The length of a message. It fills a datagram, so each takes the same memory in a node."""

CAUSED_BY_LOSS = ("suspected", "recovered")
"""Events that happen without a fault: direct and indirect probes may be lost."""

QUIET = 5
"""After this many seconds without an event, the cluster counts as quiescent."""

PATIENCE = 120
"""For how many seconds the cluster may settle after the last fault, or block a sender."""


@dataclass(eq=False)
class Run:
    """One process of a node."""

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

    def memory(self) -> int:
        """The resident memory of its own, in kB; 0 if it has ended."""
        status = Path(f"/proc/{self.process.pid}/status").read_text()
        return next((int(row.split()[1]) for row in status.splitlines() if "RssAnon" in row), 0)

    def processor_time(self) -> float:
        """The processor time so far, in seconds."""
        fields = Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


class Group:
    """The nodes have the ports from `FIRST_PORT` on. The first three are seeds."""

    def __init__(self, command: Path, folder: Path, size: int, options: list[str]) -> None:
        self.command, self.folder, self.options = command, folder, options
        self.selector = selectors.DefaultSelector()
        self.events: Counter[str] = Counter()
        self.latest = 0.0
        """When the latest event happened that loss does not cause."""
        self.suspicions: set[tuple[str, int]] = set()
        """The suspected processes with their incarnations."""
        self.problems: list[str] = []
        self.former: list[Run] = []
        """Ended processes."""
        self.runs = [self._start(number) for number in range(size)]
        """The latest process of each node."""

    def _start(self, number: int) -> Run:
        seeds = [f"--join={address(seed)}" for seed in range(3) if seed != number]
        flags = ["run", "--events", f"--bind={address(number)}", *seeds, *self.options]
        with (self.folder / f"{number}.log").open("ab") as log:
            process = subprocess.Popen(
                [self.command, *flags],
                bufsize=0,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                env={**os.environ, "RUMORMILL_SOCKETS": str(self.folder)},
            )
        run = Run(process)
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
            self._take(run, json.loads(line))

    def _take(self, run: Run, event: dict[str, Any]) -> None:
        kind = event.get("change", event["event"])
        self.events[kind] += 1
        if kind not in CAUSED_BY_LOSS:
            self.latest = time.monotonic()
        if kind == "suspected":
            self.suspicions.add((event["peer"], event.get("incarnation", 0)))
        elif kind == "start":
            run.peer = event["peer"]
        elif kind == "message":
            origin, number = event["origin"], event["sequence"]
            due = run.next.get(origin, 0)
            if number != due or event["text"] != self.text(origin, number):
                self.problems.append(f"{run.peer} printed {event} instead of message {due}")
            run.next[origin] = number + 1
        elif kind == "missed":
            self._take_missed(run, event)

    def _take_missed(self, run: Run, event: dict[str, Any]) -> None:
        """Only messages from before the start of a process may be missing."""
        origin, last = event["origin"], event["last"]
        source = next(it for it in [*self.runs, *self.former] if it.peer == origin)
        if event["first"] != run.next.get(origin, 0) or source.sent[last] > run.started:
            self.problems.append(f"{run.peer} lacks messages: {event}")
        run.next[origin] = last + 1

    def text(self, origin: str, number: int) -> str:
        """The text of a message."""
        return f"{origin} {number} ".ljust(LENGTH, ".")

    def send(self, number: int) -> None:
        """Lets a node broadcast a message, unless it does not run."""
        run = self.runs[number]
        if run.stopped_by is None and run.peer:
            assert run.process.stdin
            self._await_room(run.process.stdin.fileno(), run.peer)
            run.process.stdin.write(f"{self.text(run.peer, len(run.sent))}\n".encode())
            run.sent.append(time.monotonic())

    def _await_room(self, pipe: int, peer: str) -> None:
        """Exits if a node does not read its input."""
        room, end = select.poll(), time.monotonic() + PATIENCE
        room.register(pipe, select.POLLOUT)
        while not room.poll(0):
            if time.monotonic() > end:
                sys.exit(f"problem: {peer} has not read its input for {PATIENCE} s")
            self.watch(STEP)

    def stop(self, number: int, by: signal.Signals) -> None:
        """Kills or pauses a node, or lets it leave."""
        run = self.runs[number]
        if run.stopped_by is None:
            # The node reads its latest message before it leaves.
            self.watch(0.1)
            run.stopped_by = by
            run.process.send_signal(by)

    def go_on(self, number: int) -> None:
        """Ends a pause, or starts the node again."""
        run = self.runs[number]
        if run.stopped_by == signal.SIGSTOP:
            run.stopped_by = None
            run.process.send_signal(signal.SIGCONT)
        else:
            run.process.wait()
            assert run.process.stdin
            run.process.stdin.close()
            self.former.append(run)
            self.runs[number] = self._start(number)

    def sent(self) -> int:
        """The number of messages so far."""
        return sum(len(run.sent) for run in [*self.runs, *self.former])

    def live(self) -> list[Run]:
        """The processes that run."""
        return [run for run in self.runs if run.stopped_by is None]

    def ask(self, run: Run) -> Any:
        """The status of a node."""
        with socket.socket(socket.AF_UNIX) as client:
            client.settimeout(30)
            client.connect(str(self.folder / f"{run.peer.partition('#')[0]}.sock"))
            client.sendall(b'{"status":{}}\n')
            with client.makefile() as answer:
                return json.loads(answer.readline())["status"]

    def settle(self, dead: Run) -> float:
        """Waits until the cluster is quiet, all lists are correct, and all messages have arrived.

        Only `dead` may be missing for good. Returns the seconds until the latest event.
        """
        begin = time.monotonic()
        mistakes = ["the nodes are not quiet"]
        while mistakes and time.monotonic() < begin + PATIENCE:
            self.watch(1)
            if time.monotonic() > max(begin, self.latest) + QUIET:
                mistakes = self.mistakes(dead)
        self.problems += [f"after {PATIENCE} s: {mistake}" for mistake in mistakes]
        return max(0, self.latest - begin)

    def mistakes(self, dead: Run) -> list[str]:
        """The wrong lists of live nodes, and the messages that they lack.

        A node must have all messages that were sent after its start. If their origin was killed, it
        must have those that another node has.
        """
        live, found = self.live(), []
        truth = {(run.peer, "alive") for run in live} | {(dead.peer, "failed")}
        for run in live:
            known = {(it["peer"], it["state"]) for it in self.ask(run)["members"]}
            if known != truth:
                found.append(f"{run.peer} has a wrong member list: {known ^ truth}")
        for origin in [*self.runs, *self.former]:
            sent = len(origin.sent)
            if origin.stopped_by == signal.SIGKILL:
                sent = max(run.next.get(origin.peer, 0) for run in live)
            for run in live:
                has = run.next.get(origin.peer, 0)
                if run is not origin and has < sent and origin.sent[sent - 1] > run.started:
                    found.append(f"{run.peer} has {has} of {sent} messages of {origin.peer}")
        return found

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
