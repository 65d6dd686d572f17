"""The schedule of the faults of a soak."""

import signal
from dataclasses import dataclass
from random import Random

REPLACEMENTS = "replacements"
"""The seeds list the killed node until its successor starts at a new address."""

EVICTIONS = "evictions"
"""The seeds drop the killed node at once, so the others forget it before its successor starts."""

FAULTS = {
    REPLACEMENTS: (signal.SIGKILL, 0.2, 20),
    "long pauses": (signal.SIGSTOP, 15, 40),
    "kills": (signal.SIGKILL, 0.2, 30),
    "leaves": (signal.SIGTERM, 3, 30),
    "short pauses": (signal.SIGSTOP, 1, 5),
    EVICTIONS: (signal.SIGKILL, 25, 35),
}
"""The signal, and the least and the most seconds until the node resumes or restarts. A
suspicion lasts longer than a short pause, and not as long as a long one."""

BETWEEN_FAULTS = 15
"""The mean number of seconds. A short soak has less."""


@dataclass(frozen=True)
class Fault:
    """A node fails, and resumes later."""

    kind: str
    node: int
    begin: float
    end: float


def faults(random: Random, nodes: int, seconds: float) -> list[Fault]:
    """The kinds take turns. The first half of the nodes is only paused, to compare its memory.

    A fault that ends with a new member overlaps no other fault, since that member may replace any
    failed member.
    """
    found: list[Fault] = []
    free = [0.0] * nodes
    between = min(BETWEEN_FAULTS, seconds / 12)
    begin = random.uniform(0, between)
    while begin < seconds:
        kind = list(FAULTS)[len(found) % len(FAULTS)]
        by, least, most = FAULTS[kind]
        node = random.randrange(0 if by == signal.SIGSTOP else nodes // 2, nodes)
        end = begin + random.uniform(least, most)
        involved = range(nodes) if kind in (REPLACEMENTS, EVICTIONS) else [node]
        if all(free[it] <= begin for it in involved) and end < seconds:
            found.append(Fault(kind, node, begin, end))
            for it in involved:
                free[it] = end + BETWEEN_FAULTS
        begin += random.uniform(0, 2 * between)
    return found
