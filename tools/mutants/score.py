#!/usr/bin/env python3
"""Measures how many mutants of membership, streams and reach the tests of each protocol catch.

    tools/mutants/score.py --sample 150 --seed 1

cargo-mutants lists the mutants. They are built once, as schemata, in a copy of the sources. Prints
the survivors, and exits with 1 if less than 95 % are caught. See tools/mutants/README.md.
"""

import argparse
import json
import math
import os
import random
import re
import resource
import shutil
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from itertools import islice
from pathlib import Path
from typing import Any, NamedTuple

import schemata
from schemata import Mutant

ROOT = Path(__file__).resolve().parents[2]
TARGET = ROOT / "target/schemata"
COPY = TARGET / "source"
PROTOCOLS = ["membership", "streams", "reach"]
# These would take longer than all others together. Without them, the score can only fall.
SLOW = ["long_messages_from_all_processes_arrive", "the_source_of_an_unread_process_misses_nothing"]
REQUIRED = 0.95
MEMORY = 2 << 30
PROPTEST = {
    "PROPTEST_CASES": "16",
    "PROPTEST_RNG_SEED": "1",
    "PROPTEST_MAX_SHRINK_ITERS": "0",
    "PROPTEST_DISABLE_FAILURE_PERSISTENCE": "1",
}


class Test(NamedTuple):
    """A test, and the CPU time that it takes without a mutant."""

    seconds: float
    name: str


def listed(pattern: str) -> list[Mutant]:
    """The mutants of the protocols whose names match."""
    folder = "core/protocols/src/protocols"
    globs = [f"{folder}/{it}{end}" for it in PROTOCOLS for end in (".rs", "/**/*.rs")]
    command = ["cargo", "mutants", "--list", "--json", "--no-config"]
    command += ["-p", "rumormill-protocols"]
    command += [f"--file={it}" for it in globs]
    entries = enumerate(json.loads(subprocess.check_output(command, cwd=ROOT)), 1)
    mutants = [schemata.parse(n, it, (ROOT / it["file"]).read_text()) for n, it in entries]
    return [it for it in mutants if re.search(pattern, it.name)]


def copy_sources() -> None:
    """Copies the sources. The test program keeps only the modules of the protocols."""
    shutil.rmtree(COPY, ignore_errors=True)
    shutil.copytree(ROOT, COPY, symlinks=True, ignore=shutil.ignore_patterns("target", ".git"))
    modules = "".join(f"mod {it};\n" for it in ["common", "counting", *PROTOCOLS])
    (COPY / "core/tests/all/main.rs").write_text(modules)
    with (COPY / "core/protocols/src/lib.rs").open("a") as file:
        file.write(schemata.SWITCH)


def cargo(*arguments: str) -> list[dict[str, Any]]:
    """Runs cargo in the copy. Returns its messages."""
    command = ["cargo", *arguments, "--locked", "--profile=mutants"]
    command += ["-p", "rumormill-core-tests"]
    command += ["--message-format=json", f"--target-dir={TARGET}"]
    environment = os.environ | {"RUSTFLAGS": "-Awarnings"}
    done = subprocess.run(command, cwd=COPY, env=environment, capture_output=True, text=True)
    if not done.stdout:
        sys.exit(done.stderr)
    return [json.loads(line) for line in done.stdout.splitlines()]


def errors(messages: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """The errors of the compiler."""
    diagnostics = [it["message"] for it in messages if it["reason"] == "compiler-message"]
    return [it for it in diagnostics if it["level"] == "error" and it["spans"]]


def culprit(error: dict[str, Any]) -> int:
    """The number of the mutant that causes an error."""
    span = next(it for it in error["spans"] if it["is_primary"])
    while span["expansion"]:
        span = span["expansion"]["span"]
    number = schemata.owner((COPY / span["file_name"]).read_text(), span["line_start"])
    return number or sys.exit(f"an error outside of all mutants:\n{error['rendered']}")


def build_tests(name: str) -> Path | None:
    """Builds the test program, and keeps it under this name."""
    built = [it.get("executable") for it in cargo("test", "--no-run", "--test=all")]
    return next((Path(shutil.copy(it, TARGET / name)) for it in built if it), None)


def build_schemata(mutants: list[Mutant]) -> tuple[Path, list[Mutant]]:
    """Builds the test program with all mutants. Returns it, and those that are not unviable."""
    files = {it.file: (ROOT / it.file).read_text() for it in mutants}
    while True:
        for file, text in files.items():
            (COPY / file).write_text(schemata.rewrite(text, (m for m in mutants if m.file == file)))
        unviable = {culprit(it) for it in errors(cargo("build"))}
        if not unviable:
            break
        if not unviable <= {it.number for it in mutants}:
            sys.exit("an error belongs to no mutant")
        mutants = [it for it in mutants if it.number not in unviable]
    program = build_tests("schemata") or sys.exit("the tests do not compile")
    for file, text in files.items():
        (COPY / file).write_text(text)
    return program, mutants


def build_alone(mutant: Mutant) -> Path | None:
    """Builds the test program with a mutant of a constant, if that is viable."""
    text = (ROOT / mutant.file).read_text()
    (COPY / mutant.file).write_text(mutant.apply(text))
    program = build_tests("alone")
    (COPY / mutant.file).write_text(text)
    return program


def cpu_time() -> float:
    """What the child processes have used so far, in seconds."""
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def passes(program: Path, test: str, mutant: int, seconds: float) -> bool:
    """Runs a test. Its limit is on CPU time, so that other load does not change the result."""

    def limit() -> None:
        resource.setrlimit(resource.RLIMIT_CPU, (math.ceil(seconds),) * 2)
        resource.setrlimit(resource.RLIMIT_AS, (MEMORY, MEMORY))
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))

    command = [str(program), "--exact", test, "--include-ignored", "--test-threads=1"]
    environment = PROPTEST | {"MUTANT": str(mutant)}
    done = subprocess.run(command, cwd=COPY, env=environment, capture_output=True, preexec_fn=limit)
    return done.returncode == 0


def baseline(program: Path) -> list[Test]:
    """Runs each test without a mutant. Returns them, the fastest first."""
    tests = []
    skipped = [f"--skip={it}" for it in SLOW]
    names = subprocess.check_output([str(program), "--list", *skipped], text=True)
    for name in re.findall(r"(.+): test", names):
        before = cpu_time()
        if not passes(program, name, 0, 600):
            sys.exit(f"{name} fails without a mutant")
        tests.append(Test(cpu_time() - before, name))
    return sorted(tests)


def protocol(mutant: Mutant) -> str:
    """The name of the protocol, which is that of the module of its tests."""
    return Path(Path(mutant.file).parts[3]).stem


def verdicts(mutants: list[Mutant]) -> Iterator[tuple[Mutant, Test | None]]:
    """The viable mutants, each with the first test that catches it."""
    shared, mutants = build_schemata(mutants)
    tests = baseline(shared)
    for mutant in mutants:
        if program := shared if mutant.body else build_alone(mutant):
            own = (it for it in tests if it.name.startswith(f"{protocol(mutant)}::"))
            fails = (it for it in own if not passes(program, it.name, mutant.number, limit(it)))
            yield mutant, next(fails, None)


def limit(test: Test) -> float:
    """After how many seconds a test counts as failed."""
    return 1 + 10 * test.seconds


def main() -> int:
    """Scores a random sample, or all mutants."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--sample", type=int, help="viable mutants to test (default: all)")
    parser.add_argument("--seed", type=int, default=1, help="random seed of the sample")
    parser.add_argument("--only", default="", metavar="REGEX", help="filters mutants by name")
    parser.add_argument("--verbose", action="store_true", help="name the test that catches each")
    options = parser.parse_args()

    mutants = listed(options.only)
    random.Random(options.seed).shuffle(mutants)
    # Far more than half of them are viable.
    candidates = mutants[: 2 * options.sample] if options.sample else mutants
    copy_sources()
    tried, caught = Counter[str](), Counter[str]()
    for mutant, test in islice(verdicts(candidates), options.sample):
        tried[protocol(mutant)] += 1
        caught[protocol(mutant)] += test is not None
        if test is None:
            print(f"survived  {mutant.name}", flush=True)
        elif options.verbose:
            print(f"caught    {mutant.name}  by {test.name}", flush=True)
    if tried.total() < (options.sample or 1):
        sys.exit(f"only {tried.total()} of {len(candidates)} mutants are viable")
    for name in sorted(tried):
        print(f"{name}: {caught[name]} of {tried[name]}")
    share = caught.total() / tried.total()
    print(f"caught {caught.total()} of {tried.total()} ({share:.1%}) in {cpu_time():.0f} s of CPU")
    return int(share < REQUIRED)


if __name__ == "__main__":
    sys.exit(main())
