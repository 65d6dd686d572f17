#!/usr/bin/env python3
"""Times the subcommands that talk to an agent, in a cluster of three encrypted agents on loopback.

    cargo build --release
    tools/calls/subcommands.py [WORD ...]

The first table has the time for one run of the command. It includes the start of the process, so
compare it with the row `--version`. The second table has the time for each key or message in a
single run, at two sizes. With words, only the rows that contain one of them are printed,
and the import, whose keys the later rows need.
"""

import argparse
import os
import re
import shlex
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

AGENTS = 3

RUNS = 48
"""How often a subcommand runs for one figure."""

AT_ONCE = 8
"""The number of concurrent runs."""

PATIENCE = 120
"""The longest wait for a single step, in seconds."""

SETTINGS = """
[[handler]]
query = "echo"
command = ["cat"]
"""

SINGLE = [
    "--version",
    "status",
    "members",
    "owner key --placement cache",
    "send message",
    "send message --all",
    "kv put key value",
    "kv put key value --all",
    "kv get key",
    "kv delete other",
    "publish topic message",
    "publish topic message --all",
    "query echo payload",
    "gauge set depth 1",
    "stats depth",
]

BULK = [
    "kv import --format plain --all",
    "kv list {prefix}",
    "kv export {prefix}",
    "kv delete --prefix {prefix} --all",
    "send",
    "publish topic --lines",
]
"""Each gets lines of the form KEY=VALUE as its input. Later rows use the keys of the first."""


@dataclass
class Cluster:
    """Processes that end when `stack` closes."""

    command: Path
    folder: Path
    stack: ExitStack
    address: str = ""
    """The address of the agent that the subcommands talk to."""

    def start(self) -> None:
        """Starts the agents and a subscriber, and waits until they serve every subcommand."""
        (self.folder / "node.toml").write_text(SETTINGS)
        keygen = [str(self.command), "keygen", str(self.folder / "key")]
        subprocess.run(keygen, capture_output=True, check=True)
        self.address = self.start_agent("n0")
        others = [self.start_agent(f"n{it}", "--join", self.address) for it in range(1, AGENTS)]
        self.spawn("subscriber", "subscribe", "topic", "--node", others[0])
        for line in ["kv put key value --all", "gauge set depth 1", "publish topic message --all"]:
            self.await_success(line)

    def start_agent(self, name: str, *flags: str) -> str:
        """Starts an agent, and returns its address."""
        settings = ["--config", str(self.folder / "node.toml"), "--expected-size", str(AGENTS)]
        identity = ["--name", name, "--tag", "placement.cache=1", "--bind", "127.0.0.1:0"]
        files = ["--data-dir", str(self.folder / name), "--key-file", str(self.folder / "key")]
        log = self.spawn(name, "run", *settings, *identity, *files, *flags)
        pattern = re.compile(r"listening on ([^\s;]+)")
        wait_until(lambda: bool(pattern.search(log.read_text())), log.read_text)
        address: str = pattern.findall(log.read_text())[0]
        return address

    def spawn(self, name: str, *arguments: str) -> Path:
        """Runs the command in the background, and returns the path of its log."""
        log = self.folder / f"{name}.log"
        with log.open("wb") as errors:
            process = subprocess.Popen(
                [self.command, *arguments],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=errors,
            )
        self.stack.enter_context(process)
        self.stack.callback(process.kill)
        return log

    def attempt(self, line: str, data: bytes = b"") -> subprocess.CompletedProcess[bytes]:
        node = [] if line == "--version" else ["--node", self.address]
        arguments = [str(self.command), *shlex.split(line), *node]
        return subprocess.run(arguments, input=data, capture_output=True, timeout=PATIENCE)

    def await_success(self, line: str) -> None:
        wait_until(lambda: self.attempt(line).returncode == 0, lambda: f"`{line}` keeps failing")

    def run(self, line: str, data: bytes = b"") -> None:
        result = self.attempt(line, data)
        if result.returncode != 0:
            sys.exit(f"`{line}` has failed: {result.stderr.decode()}")


def wait_until(condition: Callable[[], bool], explain: Callable[[], str]) -> None:
    deadline = time.monotonic() + PATIENCE
    while not condition():
        if time.monotonic() > deadline:
            sys.exit(explain())
        time.sleep(0.1)


def time_runs(cluster: Cluster, line: str, at_once: int) -> float:
    """The elapsed seconds, divided by the number of runs."""
    start = time.perf_counter()
    with ThreadPoolExecutor(at_once) as pool:
        list(pool.map(cluster.run, [line] * RUNS))
    return (time.perf_counter() - start) / RUNS


def time_items(cluster: Cluster, line: str, count: int) -> float:
    """The seconds for each item of one run."""
    prefix = f"{count}/"
    data = "".join(f"{prefix}{number:07}={'v' * 100}\n" for number in range(count)).encode()
    start = time.perf_counter()
    cluster.run(line.format(prefix=prefix), data)
    return (time.perf_counter() - start) / count


def print_tables(cluster: Cluster, words: list[str], items: int) -> None:
    def is_wanted(line: str) -> bool:
        return not words or any(word in line for word in words)

    print(f"| subcommand | ms for one | ms for each of {AT_ONCE} at once |\n|---|---|---|")
    for line in filter(is_wanted, SINGLE):
        one, many = (time_runs(cluster, line, at_once) * 1e3 for at_once in (1, AT_ONCE))
        print(f"| `{line}` | {one:.1f} | {many:.1f} |", flush=True)

    print(f"\n| subcommand | µs for each of {items} | of {10 * items} | growth |")
    print("|---|---|---|---|")
    for line in BULK:
        if is_wanted(line) or line == BULK[0]:
            few, many = (time_items(cluster, line, count) * 1e6 for count in (items, 10 * items))
            name = line.format(prefix="PREFIX")
            print(f"| `{name}` | {few:.1f} | {many:.1f} | {many / few:.1f} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    release = Path(__file__).parents[2] / "target/release/rumormill"
    parser.add_argument("--command", type=Path, default=release, help="the binary to measure")
    parser.add_argument("--items", type=int, default=10_000, help="the smaller number of items")
    parser.add_argument("words", nargs="*", metavar="WORD")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
        os.environ["RUMORMILL_SOCKETS"] = f"{folder}/sockets"
        cluster = Cluster(options.command, Path(folder), stack)
        cluster.start()
        print_tables(cluster, options.words, options.items)


if __name__ == "__main__":
    main()
