#!/usr/bin/env python3
"""Measures queries to 30 agents of rumormill and of serf, without and with loss.

    cargo build --release
    sudo tools/groups/beside_serf.py [--mass-crash]

Needs the Debian packages serf, nftables and iproute2. The agents run in a network namespace that
this script makes, encrypt, and answer with the same program. A query lasts from the start of the
command until it has printed all replies. Exits with 1 if rumormill lacks a reply.

With --mass-crash, it kills 20 of 23 agents instead, and waits until the others have failed them.
"""

import argparse
import base64
import os
import secrets
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

COMMAND = str(Path(__file__).parents[2] / "target/release/rumormill")
AGENTS = 30
HANDLER = "echo 1.4.2"
PORT = 7101
SURVIVORS, CRASHED = 3, 20

LOSS = """
flush ruleset
table inet loss {{
    chain input {{
        type filter hook input priority 0;
        meta l4proto udp numgen random mod 100 < {percent} drop
    }}
}}
"""


class Contestant(NamedTuple):
    """The commands of one implementation."""

    name: str
    agent: Callable[[int], list[str]]
    query: list[str]
    # Each reply contains this text once.
    reply: bytes
    # Lists the members of an agent, each with its state.
    members: Callable[[int], list[str]]


def rumormill(folder: Path) -> Contestant:
    """Writes its key and its configuration."""
    subprocess.run([COMMAND, "keygen", folder / "key"], check=True, capture_output=True)
    config = folder / "node.toml"
    config.write_text(f'[[handler]]\nquery = "version"\ncommand = ["sh", "-c", "{HANDLER}"]\n')
    run = [COMMAND, "run", "--config", str(config), "--key-file", str(folder / "key")]
    seed = f"127.0.0.1:{PORT}"
    return Contestant(
        "rumormill",
        lambda it: [*run, "--bind", f"127.0.0.1:{PORT + it}", *["--join", seed] * (it > 0)],
        [COMMAND, "query", "version", "--node", seed, "--json"],
        b"1.4.2",
        lambda it: [COMMAND, "members", "--node", f"127.0.0.1:{PORT + it}"],
    )


def serf() -> Contestant:
    """It runs a handler through the shell."""
    key = base64.b64encode(secrets.token_bytes(32)).decode()
    run = ["serf", "agent", f"-encrypt={key}", f"-event-handler=query:version={HANDLER}"]
    return Contestant(
        "serf",
        lambda it: [
            *run,
            f"-node=n{it}",
            f"-bind=127.0.0.1:{PORT + it}",
            f"-rpc-addr=127.0.0.1:{PORT + 1000 + it}",
            *[f"-retry-join=127.0.0.1:{PORT}", "-retry-interval=1s"] * (it > 0),
        ],
        ["serf", "query", f"-rpc-addr=127.0.0.1:{PORT + 1000}", "-no-ack", "version"],
        b"Response from",
        lambda it: ["serf", "members", f"-rpc-addr=127.0.0.1:{PORT + 1000 + it}"],
    )


def ask(contestant: Contestant) -> tuple[int, float]:
    """Returns the number of replies, and the time of the last of them in seconds."""
    begin, replies, last = time.monotonic(), 0, 0.0
    command = contestant.query
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as it:
        assert it.stdout
        # A reply of rumormill has no line break until the next one follows.
        seen = b""
        while replies < AGENTS and (part := os.read(it.stdout.fileno(), 1 << 16)):
            seen += part
            if seen.count(contestant.reply) > replies:
                replies, last = seen.count(contestant.reply), time.monotonic() - begin
        it.kill()
    return replies, last


def set_loss(percent: int) -> None:
    """Drops this share of the UDP datagrams in the namespace."""
    subprocess.run(["nft", "-f", "-"], input=LOSS.format(percent=percent).encode(), check=True)


def start(contestant: Contestant, number: int, stack: ExitStack) -> subprocess.Popen[bytes]:
    """Starts an agent, which ends with the stack."""
    quiet = subprocess.DEVNULL
    agent = subprocess.Popen(contestant.agent(number), stdin=quiet, stdout=quiet, stderr=quiet)
    stack.enter_context(agent)
    stack.callback(agent.kill)
    return agent


def await_lists(contestant: Contestant, count: int, state: str) -> float:
    """Returns the seconds until each survivor lists this many members in a state."""
    begin = time.monotonic()
    for command in map(contestant.members, range(SURVIVORS)):
        while subprocess.run(command, capture_output=True, text=True).stdout.count(state) != count:
            if time.monotonic() > begin + 600:
                sys.exit(f"the agents of {contestant.name} do not list {count} members as {state}")
            time.sleep(0.5)
    return time.monotonic() - begin


def mass_crash(contestant: Contestant) -> float:
    """Returns the seconds until the survivors have detected it."""
    with ExitStack() as stack:
        agents = [start(contestant, number, stack) for number in range(SURVIVORS + CRASHED)]
        await_lists(contestant, len(agents), "alive")
        time.sleep(10)
        for agent in agents[SURVIVORS:]:
            agent.kill()
        return await_lists(contestant, CRASHED, "failed")


def measure(contestant: Contestant, queries: int) -> bool:
    """Prints a row for each loss. Returns whether all queries had all replies."""
    is_complete = True
    with ExitStack() as stack:
        set_loss(0)
        for number in range(AGENTS):
            start(contestant, number, stack)
        end = time.monotonic() + 60
        while ask(contestant)[0] < AGENTS:
            if time.monotonic() > end:
                sys.exit(f"the agents of {contestant.name} do not find each other")
            time.sleep(1)
        # Both gossip the news of the joins for a while.
        time.sleep(10)
        for percent in (0, 5):
            set_loss(percent)
            counts, times = zip(*(ask(contestant) for _ in range(queries)), strict=True)
            complete, p99 = counts.count(AGENTS), sorted(times)[queries * 99 // 100]
            print(
                f"| {contestant.name} | {percent} % | {complete} of {queries} "
                f"| {sum(counts) / queries / AGENTS:.1%} "
                f"| {statistics.median(times) * 1000:.0f} ms | {p99 * 1000:.0f} ms |",
                flush=True,
            )
            is_complete &= complete == queries
    return is_complete


def main() -> int:
    """Starts itself again in a namespace, and measures both there."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--queries", type=int, default=1000)
    parser.add_argument("--serf-queries", type=int, default=30, help="one may take six seconds")
    parser.add_argument("--mass-crash", action="store_true", help="three runs of each")
    parser.add_argument("--outside", help=argparse.SUPPRESS)
    chosen, namespace = parser.parse_args(), str(Path("/proc/self/ns/net").readlink())
    if chosen.outside in (None, namespace):
        again = [sys.executable, *sys.argv, "--outside", namespace]
        os.execvp("unshare", ["unshare", "--net", *again])
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with tempfile.TemporaryDirectory() as name:
        os.environ["RUMORMILL_SOCKETS"] = f"{name}/sockets"
        if chosen.mass_crash:
            for it in (rumormill(Path(name)), serf()):
                print(it.name, *(f"{mass_crash(it):.0f} s" for _ in range(3)), flush=True)
            return 0
        print("| | loss | queries with all replies | replies | median time | p99 |")
        print("|---|---|---|---|---|---|")
        is_complete = measure(rumormill(Path(name)), chosen.queries)
        measure(serf(), chosen.serf_queries)
    return int(not is_complete)


if __name__ == "__main__":
    sys.exit(main())
