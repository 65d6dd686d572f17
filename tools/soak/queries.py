"""Asks queries, which a handler of each node answers, and checks the replies and the runs."""

import json
import time
from collections import Counter
from random import Random
from typing import Any

from agents import Agents, Run
from control import follow
from service import Service, has_disk

SCRIPT = """read -r number rest
echo "$RUMORMILL_NODE $number" >> handled
printf %s "$RUMORMILL_NODE $RUMORMILL_MEMBER_ADDRESS $number $rest"
"""

HANDLER = f'[[handler]]\nquery = "echo"\ncommand = {json.dumps(["sh", "-c", SCRIPT])}\n'
"""For the configuration file of each node."""

LENGTHS = (10, 10, 1500)
"""The asker fetches a reply of more than 1 KiB."""

JOINING = 10
"""For how many seconds a ready node may be missing on a list, if its announcement was lost."""


class Queries(Service):
    """The file `handled` has a line for each run of a handler."""

    interval = 2
    expected = ("to all", "to a tag", "to a member", "replies", "long replies")

    def __init__(self, agents: Agents, random: Random) -> None:
        super().__init__(agents, random)
        self.log = agents.folder / "handled"
        self.log.touch()
        self.count = 0
        self.answered: set[str] = set()
        """The lines that the file must have."""
        self.open: set[int] = set()

    def operate(self, ready: list[Run]) -> None:
        """Asks all members, those with a data directory, or one."""
        asker, member = self.random.choice(ready), self.random.choice(ready)
        choices: list[tuple[str, dict[str, Any], list[Run]]] = [
            ("to all", {}, ready),
            ("to a tag", {"tags": {"disk": "yes"}}, [it for it in ready if has_disk(it.node)]),
            ("to a member", {"member": member.address}, [member]),
        ]
        kind, selection, recipients = choices[self.count % len(choices)]
        self.count += 1
        number, begin, replies = self.count, time.monotonic(), dict[str, Any]()
        text = f"{number} {'.' * self.random.choice(LENGTHS)}"

        def take(event: Any) -> bool:
            if event and event["event"] == "reply":
                if event["peer"] in replies:
                    self.agents.problems.append(f"{event['peer']} answered query {number} twice")
                replies[event["peer"]] = event
                return True
            self.open.remove(number)
            for peer, reply in replies.items():
                self._check_value(asker, text, peer, reply)
            if event and is_settled(asker, begin):
                self.seen[kind] += 1
                self.agents.problems += [
                    f"{run.peer} has not answered query {number}: {replies.get(run.peer)}"
                    for run in recipients
                    if is_settled(run, begin) and "text" not in replies.get(run.peer, {})
                ]
            return False

        # A node refuses to ask a member that it does not list.
        if is_settled(member, begin) or "member" not in selection:
            self.open.add(number)
            follow(self.agents, asker, {"query": {"name": "echo", "text": text, **selection}}, take)

    def _check_value(self, asker: Run, text: str, peer: str, reply: dict[str, Any]) -> None:
        if reply["answer"] != "value":
            self.seen[reply["answer"]] += 1
            return
        node = peer.partition("#")[0]
        self.seen["long replies" if len(text) > 1024 else "replies"] += 1
        self.answered.add(f"{node} {text.partition(' ')[0]}")
        if reply["text"] != f"{node} {asker.address} {text}":
            self.agents.problems.append(f"the reply to {text[:20]} is wrong: {reply!s:.200}")

    def mistakes(self) -> list[str]:
        """Queries without an end, handlers that have run twice, and replies without a run."""
        runs = Counter(self.log.read_text().splitlines())
        return [
            *(f"query {number} has not ended" for number in self.open),
            *(f"the handler has run {n} times: {line}" for line, n in runs.items() if n > 1),
            *(f"a reply without a run of the handler: {it}" for it in self.answered - runs.keys()),
        ]


def is_settled(run: Run, since: float) -> bool:
    """Whether it must be live on all lists."""
    return run.is_undisturbed(since) and run.ready + JOINING < since
