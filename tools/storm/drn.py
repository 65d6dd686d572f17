"""Reads and checks a DRN file.

Storm's own reader needs five times as long for a large one, and checks neither the sums of the
probabilities nor the number of states.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from fractions import Fraction
from functools import cache
from pathlib import Path


@dataclass
class Graph:
    """A file as it is, with its numbers as texts."""

    measures: list[str] = field(default_factory=list)
    """The names of the rewards."""
    declared: int | None = None
    """How many states there are, according to the file's header."""
    choices: list[int] = field(default_factory=list)
    """The first choice of each state."""
    rewards: list[list[str]] = field(default_factory=list)
    """The rewards of each choice."""
    rows: list[int] = field(default_factory=list)
    """The choice of each transition, its target, and its probability."""
    targets: list[int] = field(default_factory=list)
    weights: list[str] = field(default_factory=list)
    labels: dict[str, list[int]] = field(default_factory=dict)
    """The states that have a label."""
    faults: list[str] = field(default_factory=list)

    @property
    def states(self) -> int:
        return len(self.choices)


def read(path: Path) -> Graph:
    graph = Graph()
    with path.open() as file:
        read_head(graph, file)
        read_states(graph, file)
    check(graph)
    return graph


def read_head(graph: Graph, file: Iterator[str]) -> None:
    for line in file:
        if line == "@model\n":
            return
        if line == "@reward_models\n":
            graph.measures = next(file).split()
        if line == "@nr_states\n":
            graph.declared = int(next(file))


def read_states(graph: Graph, file: Iterator[str]) -> None:
    split = cache(lambda rewards: rewards.split(", "))
    for line in file:
        if line.startswith("\t\t"):
            target, _, weight = line.split()
            graph.rows.append(len(graph.rewards) - 1)
            graph.targets.append(int(target))
            graph.weights.append(weight)
            continue
        head, _, rest = line.partition("[")
        rewards, _, labels = rest.partition("]")
        if line.startswith("\taction"):
            graph.rewards.append(split(rewards))
            continue
        if rewards.strip("0, "):
            graph.faults.append(f"state {graph.states} has a reward of its own")
        for label in [*head.split()[2:], *labels.split()]:
            graph.labels.setdefault(label, []).append(graph.states)
        graph.choices.append(len(graph.rewards))


def check(graph: Graph) -> None:
    if graph.states != graph.declared:
        graph.faults.append(f"{graph.states} states where {graph.declared} are declared")
    first = len(graph.labels.get("init", []))
    if first != 1:
        graph.faults.append(f"{first} initial states instead of one")
    total = cache(lambda weights: sum(map(Fraction, weights)))
    begun = 0
    for place in range(1, len(graph.rows) + 1):
        if place < len(graph.rows) and graph.rows[place] == graph.rows[begun]:
            continue
        found = total(tuple(graph.weights[begun:place]))
        if found != 1:
            graph.faults.append(f"choice {graph.rows[begun]}: probabilities sum to {found}")
        begun = place
