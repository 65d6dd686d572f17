"""Mutant schemata: one source text with many mutants, of which a variable selects one at run time.

A function gets a copy of its body for each of its mutants, with the very replacement that
cargo-mutants would make. An error of the compiler in a copy shows that this mutant is unviable.
"""

import re
from collections import defaultdict
from collections.abc import Iterable
from typing import Any, NamedTuple

# `std` is visible only in here: a replacement that needs it must stay unviable.
SWITCH = """
mod mutant {
    extern crate std;
    pub fn selected() -> u32 {
        static NUMBER: std::sync::OnceLock<u32> = std::sync::OnceLock::new();
        *NUMBER.get_or_init(|| std::env::var("MUTANT").map_or(0, |it| it.parse().unwrap()))
    }
}
"""

SIGNATURE = re.compile(r"^ *(pub\S* )?(?P<const>const )?fn .*?\{$", re.MULTILINE | re.DOTALL)
MARK = re.compile(r"/\*mutant (\d+)\*/")


class Body(NamedTuple):
    """The text between the braces of a function."""

    start: int
    end: int
    is_iterator: bool


class Mutant(NamedTuple):
    """A replacement in a file. It has no `body` if it is evaluated at compile time."""

    number: int
    name: str
    file: str
    start: int
    end: int
    replacement: str
    body: Body | None

    def apply(self, text: str, start: int = 0, end: int | None = None) -> str:
        """A part of the file, with this replacement."""
        return f"{text[start : self.start]} {self.replacement} {text[self.end : end]}"


def parse(number: int, listed: dict[str, Any], text: str) -> Mutant:
    """Reads an entry of `cargo mutants --list --json`. `text` is its file."""
    lines = text.splitlines(keepends=True)

    def offsets(span: dict[str, dict[str, int]]) -> list[int]:
        ends = (span["start"], span["end"])
        return [sum(map(len, lines[: it["line"] - 1])) + it["column"] - 1 for it in ends]

    start, end = offsets(listed["span"])
    body = None
    if listed["function"]:
        first, last = offsets(listed["function"]["span"])
        signature = SIGNATURE.search(text, text.rfind("\n", 0, first) + 1, last)
        if signature and not signature["const"] and signature.end() <= start:
            body = Body(signature.end(), last - 1, "-> impl Iterator" in signature[0])
    return Mutant(number, listed["name"], listed["file"], start, end, listed["replacement"], body)


def switched(text: str, body: Body, mutants: list[Mutant]) -> str:
    """The body of a function that has these mutants."""
    selected = "crate::mutant::selected()"
    cases = [
        (
            f"{selected} == {it.number}",
            f"{{/*mutant {it.number}*/{it.apply(text, body.start, body.end)}}}",
        )
        for it in mutants
    ]
    original = f"{{/*mutant 0*/{text[body.start : body.end]}}}"
    if not body.is_iterator:
        return "".join(f"\nif {test} {{ return {it}; }}" for test, it in cases) + f"\n{original}"
    # Each copy has a type of its own, so they are chained, and all but one are empty.
    # They are branches of one `if`, since each may borrow `self` mutably.
    cases.append(("true", original))
    names = [f"copy{index}" for index in range(len(cases))]
    branches = "".join(
        f"\nif {test} {{ {name} = Some({it}); }} else"
        for name, (test, it) in zip(names, cases, strict=True)
    )
    declarations = "".join(f"let mut {name} = None; " for name in names)
    chain = "".join(f".chain({name}.into_iter().flatten())" for name in names)
    return f"{declarations}{branches} {{}}\ncore::iter::empty(){chain}"


def rewrite(text: str, mutants: Iterable[Mutant]) -> str:
    """A file with all of these mutants that have a body."""
    functions = defaultdict(list)
    for mutant in mutants:
        if mutant.body:
            functions[mutant.body].append(mutant)
    parts, done = [], 0
    for body in sorted(functions):
        if body.start < done:
            raise ValueError(f"nested functions are not supported: {functions[body][0].name}")
        parts += [text[done : body.start], switched(text, body, functions[body])]
        done = body.end
    return "".join(parts) + text[done:]


def owner(rewritten: str, line: int) -> int:
    """The number of the mutant to which a line of a rewritten file belongs; 0 for none."""
    marks = MARK.findall("\n".join(rewritten.split("\n")[:line]))
    return int(marks[-1]) if marks else 0
