"""Adjusts the requests that schemathesis generates."""

from itertools import cycle
from typing import Any

import schemathesis

ACCEPTED = cycle(["*/*", "*/*, application/problem+json"])


def before_call(context: Any, case: Any, kwargs: Any) -> None:
    """Asks for both forms of errors, and does not wait long for members that do not exist."""
    case.headers["Accept"] = next(ACCEPTED)
    if "at_least" in case.query:
        case.query["within_ms"] = 20


schemathesis.hook(before_call)
