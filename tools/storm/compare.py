"""Recomputes with Storm what `rumormill exact --export drn --out DIR` claims.

For each `NAME.json` in the directory, the DRN file that it names is loaded, and each figure in the
JSON is computed by Storm and compared as a fraction. The exit code is 0 when at least one figure
was compared and all agree.
"""

import argparse
import sys
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from drn import read
from figures import Claim, Comparison, Report, Suite
from oracle import Answer, Model


@dataclass(frozen=True)
class Limits:
    exact: int
    """The most states of a model that is solved in fractions."""
    states: int
    """The most states of a model that is compared at all."""
    timeout: float


def compare_suite(suite: Suite, limits: Limits, report: Report) -> None:
    graph = read(suite.drn)
    for fault in graph.faults:
        report.add(Comparison(suite.name, "", "DRN", "sound", fault, "fails"), is_figure=False)
    if graph.states > limits.states:
        why = f"{graph.states} states, more than --limit {limits.states}"
        skip(suite, why, report)
        return
    is_small = graph.states <= limits.exact
    model = Model.of_drn(suite.drn) if is_small else Model.of_graph(graph)
    compare_counts(suite, model, report)
    for goal in suite.goals:
        for key in goal.unknown:
            why = "this script cannot compute it"
            report.add(Comparison(suite.name, goal.name, key, "figures", why, "fails"))
        for claim in goal.claims:
            answer = model.ask(claim.query, limits.timeout)
            report.add(judged(suite.name, goal.name, claim, answer, model.exact))


def compared(limits: Limits, path: Path) -> Report:
    """The report of one export, computed in a subprocess."""
    report = Report(quiet=True)
    try:
        compare_suite(Suite.read(path), limits, report)
    except Exception as error:  # Storm's exceptions have no common base.
        report.add(failed(path, error))
    return report


def skip(suite: Suite, why: str, report: Report) -> None:
    for goal in suite.goals:
        for claim in goal.claims:
            claimed = str(claim.value)
            report.add(Comparison(suite.name, goal.name, claim.name, claimed, why, "skipped"))


def compare_counts(suite: Suite, model: Model, report: Report) -> None:
    for name, found in model.counts().items():
        claimed = suite.counts[name]
        outcome = "agrees" if found == claimed else "differs"
        row = Comparison(suite.name, "", name, str(claimed), str(found), outcome)
        report.add(row, is_figure=False)


def judged(suite: str, goal: str, claim: Claim, answer: Answer, exact: bool) -> Comparison:
    """A claim beside the answer of Storm."""
    if answer.found is None:
        outcome, found = answer.outcome, answer.why
    else:
        outcome = "agrees" if claim.value.agrees(answer.found) else "differs"
        found = str(answer.found)
    claimed = str(claim.value)
    return Comparison(suite, goal, claim.name, claimed, found, outcome, exact, answer.seconds)


def failed(path: Path, error: Exception) -> Comparison:
    """What stands for a model that could not be read."""
    why = str(error) or type(error).__name__
    return Comparison(path.stem, "", path.name, "a model", why, "fails")


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description="Recomputes with Storm what an export claims.")
    parser.add_argument("directory", type=Path, help="the directory of the export")
    parser.add_argument("--exact-limit", type=int, default=100_000, metavar="STATES",
                        help="larger models are solved in floats, within 1e-10 (%(default)s)")
    parser.add_argument("--limit", type=int, default=1_000_000, metavar="STATES",
                        help="larger models are skipped (%(default)s)")
    parser.add_argument("--timeout", type=float, default=300, metavar="SECONDS",
                        help="seconds per figure; a timeout is a failure (%(default)s)")
    parser.add_argument("--json", action="store_true", help="print JSON")
    return parser.parse_args()


def main() -> int:
    given = parse()
    limits = Limits(given.exact_limit, given.limit, given.timeout)
    report = Report(quiet=given.json)
    paths = sorted(given.directory.glob("*.json"))
    with ProcessPoolExecutor() as pool:
        for path, part in zip(paths, pool.map(partial(compared, limits), paths), strict=True):
            report.say(f"{path.stem}:")
            report.take(part)
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
