#!/usr/bin/env python3
"""Ages a cluster: thousands of origins come and go, while nodes restart in turn.

    cargo build --release
    tools/soak/ageing.py --origins 9000

Each origin is a client that sends one message. A node has slots for 6000 of them, and the intervals
are 50 times shorter than usual, so the nodes forget origins within the run. Each message must
arrive once, and no origin may be rejected. The nodes send, too, so their stores are full. They
run in their own network namespace.
"""

import argparse
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from agents import COMMAND, address, enter_own_network
from group import Group

NODES = 4

PERIOD = "--gossip-interval=10ms"
"""An origin may be forgotten after 36 s, and is not announced to new nodes after 18 s."""

PAUSE = 0.05
"""The least seconds between two origins: at most 720 come within 36 s."""

BETWEEN_RESTARTS = 100
"""The number of origins."""

BETWEEN_ROWS = 500
"""The number of origins."""

TEXT = "from a guest ".ljust(1000, ".")


class Visited(Group):
    """A cluster with messages from clients. A client does not know its identity in advance."""

    def text(self, origin: str, number: int) -> str:
        """The text of each message."""
        return TEXT

    def visit(self) -> None:
        """Sends a message as a client, and waits until half of the nodes have it."""
        begin = time.monotonic()
        send = ["send", f"--via={address(0)}", "--share=0.5", "--within=5s", TEXT]
        sent = subprocess.run([self.command, *send], capture_output=True, text=True, check=False)
        if sent.returncode != 0:
            self.problems.append(f"a client has failed: {sent.stdout}{sent.stderr}")
        self.watch(max(PAUSE - (time.monotonic() - begin), PAUSE / 10))

    def restart(self, number: int) -> None:
        """Kills a node, and starts it again."""
        self.check_places(number)
        self.stop(number, signal.SIGKILL)
        self.go_on(number)

    def check_places(self, number: int) -> None:
        """The node must have had a slot for each origin."""
        run = self.runs[number]
        if parts := self.ask(run)["totals"]["turned_away"]:
            self.problems.append(f"{run.peer} has rejected {parts} segments")


def age(group: Visited, origins: int) -> None:
    """Prints the memory of the first node, which never restarts. Ends at the first problem."""
    first = group.runs[0]
    group.watch(2)
    for count in range(1, origins + 1):
        group.visit()
        for number in range(NODES):
            group.send(number)
        if count % BETWEEN_RESTARTS == 0:
            group.restart(1 + count // BETWEEN_RESTARTS % (NODES - 1))
        if count % BETWEEN_ROWS == 0 or group.problems:
            print(f"{count:>7,} origins  {first.memory():>7,} kB", flush=True)
        if group.problems:
            return
    group.watch(2)
    group.check_places(0)
    guests = len(first.next.keys() - {run.peer for run in [*group.runs, *group.former]})
    if guests != origins:
        group.problems.append(f"{first.peer} has {guests} of {origins} client messages")


def main() -> int:
    """Runs the cluster in its own network namespace."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--origins", type=int, default=9000)
    parser.add_argument("--command", type=Path, default=COMMAND)
    chosen = parser.parse_args()
    enter_own_network()
    with tempfile.TemporaryDirectory(prefix="ageing-") as folder:
        group = Visited(chosen.command.resolve(), Path(folder), NODES, [PERIOD])
        try:
            age(group, chosen.origins)
        finally:
            group.end()
    for problem in group.problems[:20]:
        print(f"problem: {problem}", file=sys.stderr)
    return 1 if group.problems else 0


if __name__ == "__main__":
    sys.exit(main())
