"""Tests which refusals of a publication the soak accepts."""

import signal
import unittest
from unittest.mock import Mock

from agents import Run, address
from topics import STALL_TIMEOUT, may_await

NOW = 1000
OLD = Run(0, address(0), Mock(), started=0, ready=1)
NEW = Run(1, address(1), Mock(), started=NOW - 4, ready=NOW - 2)
PAUSED = Run(2, address(2), Mock(), started=0, stopped_by=signal.SIGSTOP, stopped=NOW - 6)


class Refusals(unittest.TestCase):
    """A refusal needs a cause that the soak itself has injected."""

    def test_any_publisher_may_await_a_new_member(self) -> None:
        self.assertTrue(may_await(OLD, NEW, NOW))

    def test_only_a_new_publisher_may_await_a_paused_member(self) -> None:
        self.assertTrue(may_await(NEW, PAUSED, NOW))
        self.assertFalse(may_await(OLD, PAUSED, NOW))

    def test_the_wait_for_a_paused_member_ends_at_the_stall_timeout(self) -> None:
        self.assertFalse(may_await(NEW, PAUSED, NEW.ready + STALL_TIMEOUT))

    def test_a_new_publisher_must_hear_from_a_running_member(self) -> None:
        self.assertFalse(may_await(NEW, OLD, NOW))
