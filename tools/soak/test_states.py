"""Tests that the soak notices each kind of wrong watch of the member states."""

import unittest
from random import Random
from unittest.mock import Mock

from states import PREFIX, State, States, View


class Watches(unittest.TestCase):
    """The only live process is `a`, which has set its state twice. Its watch shows that."""

    def setUp(self) -> None:
        self.process = Mock(peer="a")
        self.agents = Mock(problems=[], live=lambda: [self.process])
        self.states = States(self.agents, Random(1))
        self.states.states = {"a": State(requested=2, written=2), "dead": State(requested=1)}
        self.states.views[self.process] = View({"a": 2}, is_fresh=True)

    def show(self, event: str, member: str = "a", version: int = 0) -> None:
        line = {"event": event, "key": PREFIX + member, "text": str(version)}
        self.states.take_change(self.process, line)

    def test_a_stale_watch_is_wrong_until_it_is_fresh(self) -> None:
        self.show("stale")
        self.assertEqual(self.states.mistakes(), ["the watch of a is stale"])
        self.show("fresh")
        self.assertEqual(self.states.mistakes(), [])

    def test_the_state_of_a_dead_process_must_go(self) -> None:
        self.show("put", "dead", 1)
        self.assertEqual(self.states.mistakes(), ["a still shows the state of dead"])
        self.show("delete", "dead")
        self.assertEqual(self.states.mistakes() + self.agents.problems, [])

    def test_the_state_of_a_live_process_must_stay(self) -> None:
        self.show("delete")
        self.assertEqual(self.states.mistakes(), ["a shows a at 0, not 2"])

    def test_a_version_is_neither_older_nor_invented(self) -> None:
        self.show("put", version=1)
        self.show("put", version=3)
        self.assertEqual(self.agents.problems, ["a shows a at 1 after 2", "a shows a at 3 after 1"])
