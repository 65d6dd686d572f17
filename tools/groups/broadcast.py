#!/usr/bin/env python3
"""Writes lines at once to nodes of a cluster, and waits until all other nodes have printed them.

    cargo build --release
    tools/groups/broadcast.py --nodes 30 --lines 100000 --loss 5

Exits with 1 if a line is missing or out of order, or if a node reports a loss. All nodes run on
this host.
"""

import argparse
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time
from dataclasses import dataclass
from pathlib import Path

COMMAND = Path(__file__).parents[2] / "target/release/rumormill"
"""The release binary."""

STEP = 0.02
"""The polling interval for the output of the nodes, in seconds."""


@dataclass
class Node:
    """A running node. Its output goes to files."""

    process: subprocess.Popen[bytes]
    out: Path
    err: Path

    def address(self) -> str:
        """Waits until the node listens."""
        while not (found := re.search(r"listening on ([^\s;]+)", self.err.read_text())):
            if self.process.poll() is not None:
                sys.exit(self.err.read_text())
            time.sleep(STEP)
        return found[1]

    def write(self, text: bytes) -> None:
        """Passes text to the node, as fast as it reads."""
        assert self.process.stdin
        self.process.stdin.write(text)
        self.process.stdin.flush()

    def printed(self) -> list[bytes]:
        """The lines of its output, by their senders and otherwise in order."""
        return sorted(self.out.read_bytes().splitlines(), key=lambda line: line.split(b" ")[0])

    def peak_memory(self) -> float:
        """The peak resident memory so far, in MB."""
        status = Path(f"/proc/{self.process.pid}/status").read_text()
        found = re.search(r"VmHWM:\s+(\d+) kB", status)
        return int(found[1]) / 1000 if found else float("nan")


def start(folder: Path, number: int, options: list[str]) -> Node:
    """Starts a node of the cluster."""
    out, err = folder / f"{number}.out", folder / f"{number}.err"
    arguments = [str(COMMAND), "run", "--bind", "127.0.0.1:0", *options]
    with out.open("wb") as output, err.open("wb") as messages:
        process = subprocess.Popen(
            arguments, stdin=subprocess.PIPE, stdout=output, stderr=messages
        )
    return Node(process, out, err)


def main() -> int:
    """Measures one cluster."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--nodes", type=int, default=5)
    parser.add_argument("--senders", type=int, default=1)
    parser.add_argument("--lines", type=int, default=10_000, help="lines per sender")
    parser.add_argument("--length", type=int, help="bytes per line (default: short lines)")
    parser.add_argument("--loss", type=int, default=0, help="percentage of the datagrams to drop")
    parser.add_argument("--with-key", action="store_true", help="encrypt all datagrams")
    parser.add_argument("--pause", type=int, default=0, help="seconds to pause a receiver")
    parser.add_argument("--limit", type=int, default=60, help="timeout in seconds")
    chosen = parser.parse_args()

    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        options = ["--loss", str(chosen.loss), "--label", folder.name[-16:]]
        if chosen.with_key:
            key = folder / "key"
            subprocess.run([COMMAND, "keygen", key], check=True)
            options += ["--key-file", str(key)]
        nodes = [start(folder, 0, options)]
        options += ["--join", nodes[0].address()]
        nodes += [start(folder, number, options) for number in range(1, chosen.nodes)]
        senders = nodes[-chosen.senders :]
        receivers = nodes if len(senders) > 1 else nodes[:-1]
        prefixes = {id(node): f"{node.address()}: ".encode() for node in senders}
        while not all("joined" in node.err.read_text() for node in nodes[1:]):
            time.sleep(STEP)

        lines = [f"line {number}".encode() for number in range(chosen.lines)]
        lines = [line.ljust(chosen.length or 0, b".") for line in lines]
        text = b"".join(line + b"\n" for line in lines)
        sources = [sorted(it for key, it in prefixes.items() if key != id(to)) for to in receivers]
        sizes = [sum(len(text) + len(it) * len(lines) for it in each) for each in sources]
        if chosen.pause:
            receivers[-1].process.send_signal(signal.SIGSTOP)
        begin = time.monotonic()
        for sender in senders:
            threading.Thread(target=sender.write, args=[text], daemon=True).start()
        if chosen.pause:
            time.sleep(max(0.0, chosen.pause + begin - time.monotonic()))
            receivers[-1].process.send_signal(signal.SIGCONT)
            begin = time.monotonic()
        while any(it.out.stat().st_size < size for it, size in zip(receivers, sizes, strict=True)):
            if time.monotonic() > begin + chosen.limit:
                break
            time.sleep(STEP)
        seconds = time.monotonic() - begin

        memory = max(node.peak_memory() for node in nodes)
        for node in nodes:
            node.process.terminate()
        for node in nodes:
            node.process.wait()
        complete = sum(
            node.printed() == [prefix + line for prefix in each for line in lines]
            for node, each in zip(receivers, sources, strict=True)
        )
        reports = sum(node.err.read_text().count("missed:") for node in nodes)
    total = chosen.lines * chosen.senders
    print(
        f"{complete} of {len(receivers)} receivers have all {total} lines "
        f"after {seconds:.2f} s ({total / seconds:.0f} per second); "
        f"at most {memory:.0f} MB per node; {reports} reports of lost lines"
    )
    return int(complete < len(receivers) or bool(reports))


if __name__ == "__main__":
    sys.exit(main())
