#!/usr/bin/env python3
"""Upgrades ten nodes one at a time and rolls them back, and turns encryption on and off.

    cargo build --release
    tools/released/build c0e97921
    tools/soak/upgrade.py [SCENARIO...]

Messages flow all the time. Each process must print every message once that was accepted while it
was ready, no confirmation may count a node that has not printed the message, and no running node
may be declared failed. In the scenario `stored`, each process also opens the data directory of the
one before, and no write may be lost. The nodes run in their own network namespace.
"""

import argparse
import shutil
import subprocess
import sys
import tempfile
import time
from collections import Counter
from pathlib import Path

from agents import COMMAND, enter_own_network
from rolling import Rolling, Setup, version

RELEASED = Path(__file__).parents[2] / "target/released/c0e97921/rumormill"

MODES = ("allow", "prefer", "require", "prefer", "allow")

SCENARIOS = {
    "plain": [Setup(is_released=it) for it in (True, False, True)],
    "encrypted": [Setup(is_released=it, encryption="require") for it in (True, False, True)],
    "stored": [Setup(is_released=it, stores_map=True) for it in (True, False, True)],
    "restart": [Setup(), *(Setup(encryption=it) for it in MODES), Setup()],
    "reload": [Setup(), *(Setup(encryption=it, is_in_file=True) for it in MODES), Setup()],
}
"""The first setup of all nodes, and that after each pass."""


def play(name: str, cluster: Rolling) -> None:
    """Prints a line for each pass. Ends at the first problem."""
    cluster.check_cluster()
    for setup in SCENARIOS[name][1:]:
        begin = time.monotonic()
        messages = [] if cluster.problems else cluster.roll(setup)
        if cluster.problems:
            return
        printed = sum(len(it.receivers) for it in messages)
        outcomes = Counter(reach["outcome"] for it in messages if (reach := it.confirmation()))
        print(
            f"{name:<10} to {setup!s:<18}{time.monotonic() - begin:>4.0f} s  "
            f"{len(messages)} messages, printed {printed} times; confirmations: "
            + ", ".join(f"{count} {outcome}" for outcome, count in outcomes.most_common()),
            flush=True,
        )


def holds(name: str, current: Path, released: Path) -> bool:
    """Runs a scenario in a new cluster. Keeps the logs if it fails."""
    folder = Path(tempfile.mkdtemp(prefix="upgrade-"))
    subprocess.run([current, "keygen", folder / "key"], check=True, capture_output=True)
    cluster = Rolling(current, released, folder, SCENARIOS[name][0])
    try:
        play(name, cluster)
    finally:
        cluster.end()
        for problem in cluster.problems[:20]:
            print(f"problem: {problem}", file=sys.stderr)
    if cluster.problems:
        print(f"{name}: {len(cluster.problems)} problems; {folder} is kept", file=sys.stderr)
        return False
    shutil.rmtree(folder)
    return True


def main() -> int:
    """Runs the scenarios in their own network namespace."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("scenarios", nargs="*", help=f"of {', '.join(SCENARIOS)}; default: all")
    parser.add_argument("--command", type=Path, default=COMMAND)
    parser.add_argument("--released", type=Path, default=RELEASED, help="the command of a release")
    chosen = parser.parse_args()
    names = chosen.scenarios or list(SCENARIOS)
    for name in names:
        if name not in SCENARIOS:
            parser.error(f"there is no scenario {name}")
        if SCENARIOS[name][0].is_released and not chosen.released.is_file():
            parser.error(f"{chosen.released} is missing; run tools/released/build c0e97921")
        if SCENARIOS[name][0].is_released and version(chosen.released) == version(chosen.command):
            parser.error("both commands have the same version")
    enter_own_network()
    results = [holds(name, chosen.command.resolve(), chosen.released.resolve()) for name in names]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
