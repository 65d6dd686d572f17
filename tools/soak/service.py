"""What the soak needs from the load on a service."""

from abc import ABC, abstractmethod
from collections import Counter
from random import Random

from agents import Agents, Run


class Service(ABC):
    """Uses a service of the nodes, and checks the results."""

    interval: float
    """The seconds between two operations."""
    expected: tuple[str, ...]
    """What must be seen in each soak."""

    def __init__(self, agents: Agents, random: Random) -> None:
        self.agents, self.random = agents, random
        self.seen: Counter[str] = Counter()

    @abstractmethod
    def operate(self, ready: list[Run]) -> None:
        """Begins an operation on one of these processes."""

    @abstractmethod
    def mistakes(self) -> list[str]:
        """What is wrong if it lasts after the operations and the faults have ended."""


def has_disk(node: int) -> bool:
    """Whether the node has a data directory, and the tag `disk=yes`."""
    return node % 3 == 0
