#!/usr/bin/env python3
"""Runs a cluster under loss, kills, replacements and pauses, and then replays its datagrams.

    cargo build --release
    tools/soak/soak.py --minutes 60

The nodes read their seeds from a file, which changes with each replacement.

Broadcasts, writes of the map, watched member states, topics and queries go on all the time. At the
end, each member list and each watch must be correct, each node must have each message, and the
replicas must agree. Apart from the map, the memory must stay below its bound. From half an hour on,
it must also level off: while it grows, the soak goes on, for up to 45 minutes more. Replaying the
recorded datagrams must change nothing, and stored writes must survive a kill of all nodes. The
nodes run on this host, in their own network namespace, which needs `unshare` and `ip`. Over TCP or
TLS nothing is recorded or replayed.

Finally, three new nodes rewrite a large map, within the same bound on memory.
"""

import argparse
import json
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterable
from pathlib import Path
from random import Random
from sched import scheduler
from statistics import mean
from typing import Any

from agents import COMMAND, Run, enter_own_network
from faults import BETWEEN_FAULTS, EVICTIONS, FAULTS, REPLACEMENTS, faults
from group import Group
from leaks import Sample, Verdict, growth, judge
from queries import HANDLER, Queries
from recording import Recording
from replay import check_replay
from rewriting import VALUE_SIZES, rewrite
from service import Service
from serving import UNLISTED, Serving
from states import States
from topics import Topics
from writes import Writes

STORE = 8000
"""Somewhat more messages than a node stores. Then its memory has its full size."""

PAUSE = 0.2
"""The seconds between two messages."""

TURNOVER = STORE * PAUSE
"""After this many seconds, a node has replaced all that it has stored at the beginning. Until then,
its memory may grow: what arrives slowly lies there less densely."""

FULL_AFTER = 2 * TURNOVER
"""Growth after this many seconds is a leak. Faults delay the turnover: stopped nodes don't send."""

OVERTIME = 300
"""The seconds by which the soak is extended, each time that its memory may still be filling."""

BETWEEN_SAMPLES = 10
"""The seconds between two measurements of the memory. A short soak has less."""

EVENTS = ("message", "joined", "suspected", "recovered", "failed", "left")
"""The nodes must have printed each of these during the faults."""


def fill(group: Group) -> None:
    """Fills the stores of all nodes."""
    for number in range(STORE):
        group.send(number % len(group.runs))
        group.watch(0.004)


def disturb(
    group: Serving, services: list[Service], random: Random, seconds: float
) -> tuple[Counter[str], dict[float, list[int]]]:
    """Uses all services while nodes fail.

    Returns the faults, and by time the memory of the nodes that never restart.
    """
    plan = scheduler(time.monotonic, group.watch)
    begin, planned = time.monotonic(), faults(random, len(group.runs), seconds)
    for fault in planned:
        by = FAULTS[fault.kind][0]
        plan.enterabs(begin + fault.begin, 0, group.stop, (fault.node, by))
        if fault.kind == EVICTIONS:
            plan.enterabs(begin + fault.begin, 0, group.move, (fault.node,))
        if fault.kind == REPLACEMENTS:
            plan.enterabs(begin + fault.end, 0, group.move, (fault.node,))
        plan.enterabs(begin + fault.end, 0, group.go_on, (fault.node,))
    for number in range(int(seconds / PAUSE)):
        node = random.randrange(len(group.runs))
        plan.enterabs(begin + number * PAUSE, 1, group.send, (node,))

    def operate(service: Service, at: float) -> None:
        service.operate(group.ready())
        # A stall of this program causes no burst.
        if (at := max(at, time.monotonic()) + service.interval) < begin + seconds:
            plan.enterabs(at, 1, operate, (service, at))

    for service in services:
        operate(service, begin)
    steady = group.runs[: len(group.runs) // 2]
    memory: dict[float, list[int]] = {}

    def measure(at: float) -> None:
        memory[at] = [run.memory() for run in steady]

    count = max(int(seconds / BETWEEN_SAMPLES), 4)
    for at in (seconds * number / count for number in range(count + 1)):
        plan.enterabs(begin + at, 2, measure, (at,))
    plan.run()
    return Counter(fault.kind for fault in planned), memory


def endure(
    group: Serving, services: list[Service], random: Random, seconds: float
) -> dict[str, Any]:
    """Disturbs the cluster for this time, and on until its memory has a verdict."""
    before, sent, events = group.processor_time(), group.sent(), group.events.copy()
    window = seconds / 2
    happened, memory = disturb(group, services, random, seconds)
    while True:
        # The map grows at a constant rate, since keys go out of use. The bound excludes it, too.
        map_rate = group.map_size() / seconds
        samples = [Sample(at, mean(nodes) - map_rate * at) for at, nodes in memory.items()]
        verdict, trend = judge(samples, window, FULL_AFTER), growth(samples, window)
        summary = f"the memory grows by {trend:.1%} per half hour after {seconds / 60:g} minutes"
        if verdict is not Verdict.UNDECIDED:
            break
        print(f"{summary}; going on, since a store may still be filling", file=sys.stderr)
        group.watch(BETWEEN_FAULTS)
        more, later = disturb(group, services, random, OVERTIME)
        happened += more
        memory |= {seconds + at: nodes for at, nodes in later.items()}
        seconds += OVERTIME
    print(f"{summary}: {verdict}", file=sys.stderr)
    if verdict is Verdict.LEAK:
        group.problems.append(f"{summary}, when all stores are full")
    require(group, "faults", happened, FAULTS)
    require(group, "events", group.events - events, EVENTS)
    forgotten = group.forgotten()
    require(group, "forgotten", forgotten, [UNLISTED])
    return {
        "messages": group.sent() - sent,
        "faults": happened,
        "forgotten": forgotten,
        "minutes": seconds / 60,
        "memory_mb": mean(memory[max(memory)]) / 1000,
        "most_memory_mb": max(map(max, memory.values())) / 1000,
        "memory_samples": samples,
        "growth": trend,
        "memory_verdict": verdict,
        "processor_seconds_per_minute": (group.processor_time() - before) / seconds * 60,
    }


def require(group: Group, name: str, seen: Counter[str], kinds: Iterable[str]) -> None:
    """A soak in which one of these kinds never happened proves too little."""
    group.problems += [f"{name}: `{kind}` has not happened" for kind in kinds if not seen[kind]]


def replay(group: Serving, recording: Recording, dead: Run, seed: int) -> dict[str, Any]:
    """Ends the recording, and replays it twice. Returns the figures."""
    group.selector.unregister(recording.socket)
    recording.end()
    figures: dict[str, Any] = {"recorded": recording.count}
    if recording.unrecorded:
        group.problems.append(
            f"{recording.unrecorded} datagrams were not recorded; raise net.core.rmem_max"
        )
    figures["replay"] = check_replay(group, dead, recording.path, None)
    figures["shuffled_replay"] = check_replay(group, dead, recording.path, Random(seed))
    return figures


def soak(group: Serving, recording: Recording | None, seed: int, seconds: float) -> dict[str, Any]:
    """All phases. Returns the figures."""
    if recording:
        group.handle(recording.socket.fileno(), recording.take)
    group.watch(5)
    fill(group)
    group.delays.clear()
    writes = Writes(group, Random(seed))
    services = {
        "map": writes,
        "states": States(group, Random(seed)),
        "topics": Topics(group, Random(seed)),
        "queries": Queries(group, Random(seed)),
    }

    def check_services() -> None:
        group.wait(lambda: [line for it in services.values() for line in it.mistakes()], 1)

    figures = endure(group, list(services.values()), Random(seed), seconds)
    figures["delays_ms"] = group.check_delays()

    group.await_ready()
    check_services()
    for name, service in services.items():
        require(group, name, service.seen, service.expected)
        figures[name] = service.seen

    dead = group.runs[-1]
    group.stop(len(group.runs) - 1, signal.SIGKILL)
    figures["settled_after"] = group.settle(dead)
    statuses = [group.ask(run) for run in group.live()]
    figures["lost"] = sum(status["counters"]["outgoing"]["lost"] for status in statuses)

    if recording:
        figures |= replay(group, recording, dead, seed)
    else:
        figures["connections"] = sum((Counter(it["connections"]) for it in statuses), Counter())
        require(group, "connections", figures["connections"], ["incoming", "outgoing", "failed"])

    for number in range(len(group.runs)):
        group.send(number)
    group.settle(dead)
    figures["delivered"] = group.events["message"]
    check_services()
    figures["peak_memory_mb"] = group.check_peak()
    group.restart_all()
    group.wait(lambda: writes.mistakes(is_from_disks=True), 1)
    return figures


def table(of: dict[str, Any], size: int) -> str:
    """The figures in human-readable form."""
    rows: dict[str, str] = {
        "group": f"{size} nodes, {of['minutes']:g} minutes",
        **{
            name: ", ".join(f"{count:,} {kind}" for kind, count in sorted(of[name].items()))
            for name in ("faults", "forgotten", "map", "states", "topics", "queries", "connections")
            if name in of
        },
        "messages": f"{of['messages']:,} sent, and {STORE:,} before; {of['delivered']:,} received",
        "median delay": "{:.0f} ms, and {:.0f} ms with linger".format(*of["delays_ms"]),
        "datagrams": f"{of.get('recorded', 0):,} recorded; {of['lost']:,} lost on purpose",
        "last change": f"{of['settled_after']:.1f} s after the last fault",
        "memory": f"{of['memory_mb']:.1f} MB per node",
        "growth of memory": f"{of['growth']:+.1%} per half hour: {of['memory_verdict']}",
        "peak memory": f"{of['peak_memory_mb']:.1f} MB in one process",
        "rewriting a large map": f"{of['rewriting_memory_mb']:.1f} MB beside the map",
        "processor time": f"{of['processor_seconds_per_minute']:.1f} s per minute",
    }
    for name in ("replay", "shuffled replay") if "replay" in of else ():
        done = of[name.replace(" ", "_")]
        rows[name] = (
            f"{done['seconds']:.0f} s; memory {done['growth']:+.1%}; "
            f"{done['suspicions']} suspicions, and {done['usual_suspicions']} without it"
        )
        refused = (f"{count:,} {why}" for why, count in done["refused"].items())
        rows[f"{name}: refused"] = ", ".join(refused)
    return "\n".join(f"{name:<26}{text}" for name, text in rows.items())


def certify(folder: Path) -> list[str]:
    """Creates a certificate for all nodes, and returns their flags."""
    script = Path(__file__).parents[1] / "network/certify"
    return subprocess.check_output([script, folder], text=True).splitlines()


def main() -> int:
    """Runs the soak in its own network namespace."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--minutes", type=float, default=60)
    parser.add_argument("--nodes", type=int, default=30)
    parser.add_argument("--loss", type=int, default=5, help="percentage of the datagrams to drop")
    parser.add_argument("--seed", type=int, default=1, help="random seed of faults and messages")
    parser.add_argument("--command", type=Path, default=COMMAND)
    parser.add_argument("--transport", choices=["udp", "tcp", "tls"], default="udp")
    parser.add_argument("--without-key", action="store_true", help="shows that the replay fails")
    parser.add_argument("--json", action="store_true", help="print one JSON document")
    chosen = parser.parse_args()
    enter_own_network()

    folder = Path(tempfile.mkdtemp(prefix="soak-"))
    options = ["--label=soak", f"--loss={chosen.loss}"]
    if chosen.transport == "tcp":
        options.append("--transport=tcp")
    if chosen.transport == "tls":
        options += certify(folder)
    elif not chosen.without_key:
        key = folder / "key"
        subprocess.run([chosen.command, "keygen", key], check=True, capture_output=True)
        options.append(f"--key-file={key}")
    print(f"logs and datagrams are in {folder} until the end", file=sys.stderr)
    recording = Recording(folder / "datagrams.pcap") if chosen.transport == "udp" else None
    (folder / "node.toml").write_text(HANDLER)
    group = Serving(chosen.command.resolve(), folder, chosen.nodes, options)
    try:
        figures = soak(group, recording, chosen.seed, chosen.minutes * 60)
    finally:
        group.end()
    figures["rewriting_memory_mb"] = max(
        rewrite(chosen.command.resolve(), size, group.problems) for size in VALUE_SIZES
    )
    if chosen.loss and not figures["lost"]:
        group.problems.append("no datagram was lost")
    if chosen.json:
        print(json.dumps({"holds": not group.problems, "problems": group.problems, **figures}))
    else:
        print(table(figures, chosen.nodes))
    if not group.problems:
        shutil.rmtree(folder)
        return 0
    for problem in group.problems[:20]:
        print(f"problem: {problem}", file=sys.stderr)
    print(f"{len(group.problems)} problems; {folder} is kept", file=sys.stderr)
    return 1


if __name__ == "__main__":
    sys.exit(main())
