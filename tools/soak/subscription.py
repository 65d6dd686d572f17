"""What a subscription has yielded, compared with what was published."""

from collections import defaultdict
from dataclasses import dataclass, field
from math import inf
from typing import Any

from agents import Run

TOPICS = ("soak.a", "soak.b", "soak.c")

Stream = tuple[str, str]
"""A publisher and a topic. Its messages are numbered from 0."""


@dataclass(eq=False)
class Subscription:
    """It lasts as long as its process."""

    run: Run
    pattern: str
    unaware: set[str] | None = None
    """The members that had not acknowledged it; None until it is established."""
    due: dict[Stream, int] = field(default_factory=dict)
    """The next message to be yielded or reported, once the publisher must know the subscription."""
    begun: set[Stream] = field(default_factory=set)
    """The streams of which it has yielded a message."""
    reported: defaultdict[Stream, float] = field(default_factory=lambda: defaultdict(float))
    """The length of the gaps since the latest message; infinite if it is unknown."""

    def matches(self, topic: str) -> bool:
        """Whether it is to get the topic."""
        return self.pattern in (topic, "soak.*")

    def expect(self, publisher: Run, topic: str, number: int, now: float) -> None:
        """Notes a publication. A pause may have kept the two from learning of each other."""
        is_known = self.unaware is not None and publisher.peer not in self.unaware
        is_calm = publisher.is_undisturbed(now) and self.run.is_undisturbed(now)
        if self.matches(topic) and is_known and is_calm:
            self.due.setdefault((publisher.peer, topic), number)

    def take_gap(self, event: dict[str, Any]) -> None:
        """A gap without a topic may be in any."""
        for topic in [event["topic"]] if event["topic"] else TOPICS:
            self.reported[event["peer"], topic] += (event["topic"] and event["count"]) or inf

    def take_message(self, stream: Stream, number: int) -> bool:
        """Whether it is the next one after the reported gaps."""
        skipped, reported = number - self.due.get(stream, number), self.reported.pop(stream, 0)
        is_first = stream not in self.begun
        self.begun.add(stream)
        self.due[stream] = number + 1
        if is_first:
            return skipped <= reported
        return skipped == reported or (reported == inf and skipped >= 0)

    def lacks(self, stream: Stream, published: int) -> bool:
        """Whether the end of the stream is neither yielded nor reported."""
        return self.due.get(stream, inf) + self.reported[stream] < published
