"""Publishes to topics, to which all processes subscribe, and checks what they yield."""

import signal
import time
from collections import defaultdict
from dataclasses import dataclass, field
from math import inf
from random import Random
from typing import Any

from agents import RECOVERY, Agents, Run
from control import call, follow
from service import Service
from subscription import TOPICS, Stream, Subscription

PATTERNS = (*TOPICS, "soak.*")
"""The nodes take them in turn."""

LENGTHS = (20, 20, 3000)

STALL_TIMEOUT = 5
"""For how many seconds a node with the default settings waits for a silent member."""


@dataclass
class Publication:
    """A message that a node was asked to publish."""

    text: str
    begin: float = field(default_factory=time.monotonic)
    end: float = inf
    have: int = 0
    """The subscribers that its confirmation has counted."""
    holders: set[Run] = field(default_factory=set)
    """The processes that have yielded it."""
    paused: set[Run] = field(default_factory=set)
    """The processes that were paused from the request to the response."""


def may_await(publisher: Run, member: Run, at: float) -> bool:
    """Whether a correct publisher may still be waiting for a member's subscriptions.

    Either the member is new, or the publisher is new and the member is paused or has exited. A
    process that has just resumed counts as new.
    """
    is_member_new = at < max(member.started, member.resumed) + RECOVERY
    is_publisher_new = at < max(publisher.ready, publisher.resumed) + STALL_TIMEOUT
    return is_member_new or (is_publisher_new and member.stopped_by is not None)


class Topics(Service):
    """A stream has one request at a time, so the order of its messages is known."""

    interval = 0.5
    expected = ("published", "confirmed", "yielded")

    def __init__(self, agents: Agents, random: Random) -> None:
        super().__init__(agents, random)
        self.subscriptions: dict[Run, Subscription] = {}
        self.streams: defaultdict[Stream, list[Publication]] = defaultdict(list)

    def operate(self, ready: list[Run]) -> None:
        """Lets new processes subscribe, and one publish."""
        for run in ready:
            if run not in self.subscriptions:
                self._subscribe(run)
        run, topic = self.random.choice(ready), self.random.choice(TOPICS)
        stream = self.streams[run.peer, topic]
        if not stream or stream[-1].end < inf:
            self._publish(run, topic, stream)

    def _subscribe(self, run: Run) -> None:
        subscription = Subscription(run, PATTERNS[run.node % len(PATTERNS)])
        self.subscriptions[run] = subscription

        def take(event: Any) -> bool:
            if not event:
                return False
            if event["event"] == "subscribed":
                subscription.unaware = {member["peer"] for member in event["unaware"]}
            elif event["event"] == "missed":
                self.seen["gaps"] += 1
                subscription.take_gap(event)
            else:
                self._take_message(subscription, event)
            return True

        follow(self.agents, run, {"subscribe": {"pattern": subscription.pattern}}, take)

    def _take_message(self, subscription: Subscription, event: dict[str, Any]) -> None:
        stream, number = (event["peer"], event["topic"]), int(event["text"].partition(" ")[0])
        publication, due = self.streams[stream][number], subscription.due.get(stream)
        publication.holders.add(subscription.run)
        self.seen["yielded"] += 1
        is_right = publication.text == event["text"] and subscription.matches(event["topic"])
        if not subscription.take_message(stream, number) or not is_right:
            self.agents.problems.append(
                f"{subscription.run.peer} yielded {event!s:.150} instead of message {due}"
            )

    def _publish(self, run: Run, topic: str, stream: list[Publication]) -> None:
        text = f"{len(stream)} {run.peer} {topic}".ljust(self.random.choice(LENGTHS), ".")
        publication = Publication(text)
        for subscription in self.subscriptions.values():
            subscription.expect(run, topic, len(stream), publication.begin)
        stream.append(publication)

        def take(response: Any) -> None:
            # Without a response, the next number is unknown, so the stream ends.
            if not response:
                return
            if "error" in response:
                # Its number is used again, so it is found out if it was sent after all.
                stream.pop()
                self.seen["unsent"] += 1
            else:
                self._take_outcome(publication, response["published"])

        wanted = self.random.choice(({}, {"wanted": {"share": 1, "within_ms": 3000}}))

        def is_justified(error: str) -> bool:
            # Only a confirmed publication times out before the stall timeout.
            return bool(wanted) and any(
                f"{member.address} has not announced its subscriptions" in error
                for member in self.agents.runs
                if may_await(run, member, publication.begin)
            )

        request = {"topic": topic, "messages": [{"text": text, **wanted}]}
        call(self.agents, run, {"publish": request}, take, is_justified)

    def _take_outcome(self, publication: Publication, outcome: dict[str, Any]) -> None:
        publication.end = time.monotonic()
        publication.paused = {
            it
            for it in self.agents.runs
            if it.stopped_by == signal.SIGSTOP and it.stopped < publication.begin
        }
        self.seen["published"] += 1
        for reach in outcome.get("confirmations", []):
            publication.have = reach["have"]
            self.seen["confirmed" if reach["outcome"] == "met" else "unconfirmed"] += 1

    def mistakes(self) -> list[str]:
        """Unreported gaps at the end of a running publisher's stream, and false confirmations."""
        found, live = [], {run.peer for run in self.agents.live()}
        for stream, publications in self.streams.items():
            published = sum(it.end < inf for it in publications)
            found += [
                f"{run.peer} has {it.due[stream]} of {published} messages of {stream}"
                for run, it in self.subscriptions.items()
                if {run.peer, stream[0]} <= live and it.lacks(stream, published)
            ]
            found += [
                f"{holders} subscribers had {it.text[:50]}, but {it.have} were counted"
                for it in publications
                if it.have > (holders := self._holders(it, stream[1]))
            ]
        return found

    def _holders(self, publication: Publication, topic: str) -> int:
        """A process that was ended meanwhile may have had the message in its queue."""
        ended = {
            run
            for run, subscription in self.subscriptions.items()
            if subscription.matches(topic) and publication.begin < run.stopped < publication.end + 1
        }
        return len((publication.holders | ended) - publication.paused)
